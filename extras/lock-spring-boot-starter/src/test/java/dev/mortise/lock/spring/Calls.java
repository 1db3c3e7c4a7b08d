package dev.mortise.lock.spring;

import java.util.concurrent.Callable;
import org.springframework.transaction.annotation.Transactional;

/** One transactional method without a lock, with a plain one and with a fenced one. */
class Calls {
    enum Lock {
        NONE,
        PLAIN,
        FENCED;

        <T> T call(Calls calls, String key, Callable<T> body) {
            try {
                return switch (this) {
                    case NONE -> calls.none(body);
                    case PLAIN -> calls.plain(key, body);
                    case FENCED -> calls.fenced(key, body);
                };
            } catch (RuntimeException e) {
                throw e;
            } catch (Exception e) {
                throw new AssertionError(e);
            }
        }
    }

    @Transactional
    public <T> T none(Callable<T> body) throws Exception {
        return body.call();
    }

    @Locked(name = "call", key = "#key")
    @Transactional
    public <T> T plain(String key, Callable<T> body) throws Exception {
        return body.call();
    }

    @Locked(name = "call", key = "#key", fenced = true)
    @Transactional
    public <T> T fenced(String key, Callable<T> body) throws Exception {
        return body.call();
    }

    @Locked(name = "call", key = "#key", fenced = true, patience = "0")
    @Transactional
    public void impatient(String key) {}

    @Locked(name = "bare")
    public void withoutTransaction(Runnable body) {
        body.run();
    }
}
