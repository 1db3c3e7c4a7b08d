package dev.mortise.lock.tck.testing;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.tck.Faults;
import dev.mortise.lock.tck.Store;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Proxy;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;

/**
 * A store whose backends each run over an application's own client. It has no URI, because client processes would connect
 * by that URI and bypass the client under test.
 *
 * @param <S> the underlying store, which provides the servers and the faults
 */
public final class OwnClientStore<S extends Store> implements Store {
    static final String OVER = ", over ";

    /** Creates the application's client and a backend over it. */
    public interface Connector<S> {
        /** {@code onClose} accepts the actions that close the client. */
        LockBackend connect(S store, BackendContext context, Consumer<Runnable> onClose) throws Exception;
    }

    private final S store;
    private final String library;
    private final Duration callTimeout;
    private final Connector<S> connector;

    public OwnClientStore(S store, String library, Duration callTimeout, Connector<S> connector) {
        this.store = store;
        this.library = library;
        this.callTimeout = callTimeout;
        this.connector = connector;
    }

    @Override
    public LockBackend connect() {
        return connect(callTimeout);
    }

    @Override
    public LockBackend connect(Duration timeout) {
        List<Runnable> closers = new ArrayList<>();
        try {
            return closing(
                    connector.connect(store, BackendContext.of(System::nanoTime, timeout), closers::add), closers);
        } catch (Exception e) {
            closers.forEach(Runnable::run);
            throw e instanceof LockStoreException failure
                    ? failure
                    : new LockStoreException(library, "open: " + e, "check the test's servers", false, e);
        }
    }

    /** Uses a dynamic proxy, so that the backend's overrides of default methods are always forwarded. */
    private static LockBackend closing(LockBackend backend, List<Runnable> closers) {
        AtomicBoolean closed = new AtomicBoolean();
        InvocationHandler handler = (proxy, method, arguments) -> {
            try {
                return method.getName().equals("equals") ? proxy == arguments[0] : method.invoke(backend, arguments);
            } catch (InvocationTargetException e) {
                throw e.getCause();
            } finally {
                if (method.getName().equals("close") && !closed.getAndSet(true)) {
                    closers.forEach(Runnable::run);
                }
            }
        };
        return (LockBackend)
                Proxy.newProxyInstance(LockBackend.class.getClassLoader(), new Class<?>[] {LockBackend.class}, handler);
    }

    @Override
    public void evict(String name) {
        store.evict(name);
    }

    @Override
    public Map<String, String> about() {
        Map<String, String> about = new LinkedHashMap<>(store.about());
        about.merge("store", OVER + library, String::concat);
        return about;
    }

    @Override
    public Optional<Faults> faults() {
        return store.faults();
    }

    @Override
    @SuppressWarnings("unchecked") // A view has the class of its store.
    public Optional<Store> apart() {
        return store.apart().map(view -> new OwnClientStore<>((S) view, library, callTimeout, connector));
    }

    @Override
    public void close() throws Exception {
        store.close();
    }
}
