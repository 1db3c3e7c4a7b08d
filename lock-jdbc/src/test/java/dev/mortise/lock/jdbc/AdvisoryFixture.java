package dev.mortise.lock.jdbc;

import static org.awaitility.Awaitility.await;

import dev.mortise.lock.Holds;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.StoreUri;
import dev.mortise.lock.tck.TcpProxy;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.Callable;

/**
 * A fixture for fault tests. It opens clients, optionally through proxies, records their grants, and inspects their
 * advisory locks over an administrator's connection.
 */
abstract class AdvisoryFixture implements AutoCloseable {
    /** The call timeout of a client whose calls a fault makes time out. */
    static final Duration SHORT_TIMEOUT = Duration.ofSeconds(2);

    final Holds holds = new Holds();
    private final List<TcpProxy> proxies = new ArrayList<>();

    abstract TestStore store();

    abstract int port();

    /** Returns the URL for the named client. The URL or the options make its sessions identifiable. */
    abstract String url(int port, String client);

    /** Returns the options for the named client. */
    abstract Map<String, String> options(String client);

    /** The server's sessions that have an advisory lock, or wait for one, for this client. */
    abstract List<Integer> sessions(String client, boolean granted);

    /** Ends the sessions of this client that have an advisory lock, as an administrator would. */
    abstract void terminate(String client);

    /** Kills a server process that serves this client, or the whole server. Returns when the server has recovered. */
    abstract void killProcess(String client);

    /** Shuts the server down cleanly, and starts it again. */
    abstract void restart();

    /** Kills the server, and starts it again. */
    abstract void crash();

    /** Returns a new TCP proxy to the server. */
    TcpProxy proxy() {
        try {
            TcpProxy proxy = new TcpProxy(port());
            proxies.add(proxy);
            return proxy;
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    LockBackend open(int port, String client, Duration callTimeout, String... more) {
        Map<String, String> options = new TreeMap<>(options(client));
        for (int i = 0; i < more.length; i += 2) {
            options.put(more[i], more[i + 1]);
        }
        return open(url(port, client), options, callTimeout);
    }

    final LockBackend open(String url, Map<String, String> options, Duration callTimeout) {
        return store().opened(store().provider().open(StoreUri.parse(url, options), TestStore.context(callTimeout)));
    }

    LockBackend client(String client) {
        return open(port(), client, TestStore.CALL_TIMEOUT);
    }

    LockBackend shortTimeoutClient(String client) {
        return openWithRetry(() -> open(port(), client, SHORT_TIMEOUT));
    }

    LockBackend client(TcpProxy proxy, String client) {
        return openWithRetry(() -> open(proxy.port(), client, SHORT_TIMEOUT));
    }

    /** Retries opening a client, because a busy machine may exceed the call timeout. */
    static LockBackend openWithRetry(Callable<LockBackend> open) {
        return await().atMost(Duration.ofSeconds(60))
                .ignoreExceptionsInstanceOf(LockStoreException.class)
                .until(open, client -> true);
    }

    /** Checks the recorded holds for exclusion and token order. */
    void assertSafeHistory() {
        holds.judge(false);
    }

    @Override
    public void close() throws Exception {
        proxies.forEach(TcpProxy::heal);
        try {
            store().close();
        } finally {
            proxies.forEach(TcpProxy::close);
        }
    }
}
