package dev.mortise.lock;

import dev.mortise.lock.spi.Attempt;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.Renewal;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicReference;
import org.jspecify.annotations.Nullable;

/**
 * The engine's access to a backend. Each method returns at once, so it may be called under the engine's mutex. The
 * response or the exception is delivered later, on the given executor. Tests substitute a scripted store whose
 * responses come late or never.
 */
interface Gateway {
    Call acquire(Claim claim, Duration patience, Executor on, Answer<Attempt> done);

    void renew(List<Grant> grants, Executor on, Answer<Renewal> done);

    void release(Claim claim, Executor on, Answer<Boolean> done);

    /** Releases {@code claim}, and also acquires {@code next} if the store can do both in one request. */
    default void release(Claim claim, Claim next, Executor on, Passed done) {
        release(claim, on, (live, error) -> done.come(live, null, error));
    }

    void adopt(Grant held, Claim heir, Executor on, Answer<Grant> done);

    /** The default is for scripted stores, which keep nothing per claim in the client. */
    default void detached(Grant grant, Executor on, Answer<Boolean> done) {
        on.execute(() -> done.come(true, null));
    }

    /** A read that shows whether the store responds. The default is for scripted stores, which have no reads. */
    default void ping(String name, Executor on, Answer<Boolean> done) {
        on.execute(() -> done.come(true, null));
    }

    /** Receives a response or an exception. Both are null only when {@code adopt} finds no live claim. */
    interface Answer<T> {
        void come(@Nullable T answer, @Nullable Throwable error);
    }

    /**
     * Receives the result of a combined release and acquire. The attempt is null if none was made or its outcome is
     * unknown.
     */
    interface Passed {
        void come(@Nullable Boolean live, @Nullable Attempt attempt, @Nullable Throwable error);
    }

    /** An acquire call in progress. */
    interface Call {
        /** Interrupts the call, unless it runs on the user's thread. Its callback still runs. */
        void interrupt();

        /**
         * Interrupts the call even on the user's thread, for a client that is closing but cannot close its backend yet.
         */
        default void abort() {
            interrupt();
        }
    }

    static Gateway to(LockBackend backend) {
        return new Blocking(backend);
    }

    /** Runs each blocking call of a backend on the executor given for it. */
    final class Blocking implements Gateway {
        private final LockBackend backend;

        private Blocking(LockBackend backend) {
            this.backend = backend;
        }

        @Override
        public Call acquire(Claim claim, Duration patience, Executor on, Answer<Attempt> done) {
            Interruptible call = new Interruptible(
                    () -> backend.acquire(claim, patience),
                    on instanceof Workers.Here here && here.isCallingThread(),
                    done);
            on.execute(call);
            return call;
        }

        @Override
        public void renew(List<Grant> grants, Executor on, Answer<Renewal> done) {
            on.execute(() -> run(() -> backend.renew(grants), done));
        }

        @Override
        public void release(Claim claim, Executor on, Answer<Boolean> done) {
            on.execute(() -> run(() -> backend.release(claim), done));
        }

        @Override
        public void release(Claim claim, Claim next, Executor on, Passed done) {
            on.execute(() -> {
                AtomicReference<@Nullable Attempt> attempt = new AtomicReference<>();
                run(
                        () -> backend.release(claim, next, attempt::set),
                        (live, error) -> done.come(live, attempt.get(), error));
            });
        }

        @Override
        public void adopt(Grant held, Claim heir, Executor on, Answer<Grant> done) {
            on.execute(() -> run(() -> backend.adopt(held, heir).orElse(null), done));
        }

        @Override
        public void detached(Grant grant, Executor on, Answer<Boolean> done) {
            on.execute(() -> run(
                    () -> {
                        backend.detached(grant);
                        return true;
                    },
                    done));
        }

        @Override
        public void ping(String name, Executor on, Answer<Boolean> done) {
            on.execute(() -> run(() -> backend.holder(name).isPresent(), done));
        }

        private interface Question<T> {
            @Nullable
            T ask() throws Exception;
        }

        private static <T> void run(Question<T> call, Answer<T> done) {
            @Nullable T answer;
            try {
                answer = call.ask();
            } catch (Throwable e) { // Errors too: the engine must undo the call's possible effect in the store.
                done.come(null, e);
                return;
            }
            done.come(answer, null);
        }

        /**
         * Interrupts the calling thread only while it is inside the backend, so that the interrupt cannot reach other
         * work. Only {@link #abort} interrupts a user's thread. A call that is interrupted before it starts is not
         * sent, because its undo may already be in flight.
         */
        private static final class Interruptible implements Runnable, Call {
            private final Question<Attempt> call;
            private final Answer<Attempt> done;
            private final boolean usersThread;
            private @Nullable Thread thread;
            private boolean interrupted;

            /** Whether this class set the thread's interrupt flag, and so must clear it. */
            private boolean signalled;

            Interruptible(Question<Attempt> call, boolean usersThread, Answer<Attempt> done) {
                this.call = call;
                this.usersThread = usersThread;
                this.done = done;
            }

            @Override
            public void run() {
                Gateway.Blocking.<Attempt>run(
                        () -> {
                            enter();
                            try {
                                return call.ask();
                            } finally {
                                leave();
                            }
                        },
                        done);
            }

            private synchronized void enter() throws InterruptedException {
                if (interrupted) {
                    throw new InterruptedException();
                }
                thread = Thread.currentThread();
            }

            private synchronized void leave() {
                thread = null;
                if (signalled) {
                    Thread.interrupted();
                }
            }

            @Override
            public void interrupt() {
                if (!usersThread) {
                    abort();
                }
            }

            @Override
            public synchronized void abort() {
                interrupted = true;
                if (thread != null && !thread.isInterrupted()) {
                    signalled = true;
                    thread.interrupt();
                }
            }
        }
    }
}
