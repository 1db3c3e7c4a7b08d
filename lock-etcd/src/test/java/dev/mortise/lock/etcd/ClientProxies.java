package dev.mortise.lock.etcd;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.StoreUri;
import dev.mortise.lock.tck.TcpProxy;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;

/** One client's proxies, one per server, so that this client alone can be cut off from any server. Thread-safe. */
final class ClientProxies implements AutoCloseable {
    private final List<TcpProxy> proxies = new ArrayList<>();
    private final List<LockBackend> clients = new ArrayList<>();

    ClientProxies(List<EtcdServer> servers) {
        try {
            for (EtcdServer server : servers) {
                proxies.add(new TcpProxy(server.port()));
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    TcpProxy to(int server) {
        return proxies.get(server);
    }

    String uri() {
        return proxies.stream()
                .map(proxy -> "127.0.0.1:" + proxy.port())
                .collect(Collectors.joining(",", "etcd://", ""));
    }

    /** Opens a new client through the proxies. {@link #close} closes it. */
    LockBackend connect(Duration callTimeout) {
        LockBackend client = connect(uri(), callTimeout, Map.of());
        clients.add(client);
        return client;
    }

    /** Retries after a timeout, because the first response can be slow on a busy machine or in a new JVM. */
    static LockBackend connect(String uri, Duration callTimeout, Map<String, String> options) {
        for (int tries = 1; ; tries++) {
            try {
                return new EtcdProvider()
                        .open(StoreUri.parse(uri, options), BackendContext.of(System::nanoTime, callTimeout));
            } catch (LockStoreException e) {
                if (tries == 10 || !e.getMessage().contains("no answer in time")) {
                    throw e;
                }
            }
        }
    }

    /** Drops all traffic in both directions, and leaves the connections open. */
    void blackHole(int server) {
        to(server).requests(TcpProxy.Mode.DROP);
        to(server).replies(TcpProxy.Mode.DROP);
    }

    /** Closes the connections and refuses new ones, as if the server were down. */
    void refuse(int server) {
        to(server).refuse(true);
        to(server).cut();
    }

    /** Ends the faults. Closes the existing connections, because they may have lost bytes. */
    void mend(int server) {
        to(server).cut();
        to(server).heal();
    }

    void mend() {
        for (int i = 0; i < proxies.size(); i++) {
            mend(i);
        }
    }

    @Override
    public void close() {
        clients.forEach(LockBackend::close);
        proxies.forEach(TcpProxy::close);
    }
}
