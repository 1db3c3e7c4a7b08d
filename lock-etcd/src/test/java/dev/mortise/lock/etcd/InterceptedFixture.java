package dev.mortise.lock.etcd;

import dev.mortise.lock.etcd.internal.transport.Connections;
import dev.mortise.lock.spi.BackendContext;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.LongSupplier;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;

/** One server per test class, and per test a client whose requests and clock the test controls. */
abstract class InterceptedFixture {
    static final String MARKERS = "mortise//a0 marker/";

    static EtcdServer server;

    final AtomicLong clock = new AtomicLong();
    final Intercepted client = connect();
    final EtcdBackend backend = client.backend;
    final Clients clients = new Clients();

    @BeforeAll
    static void startServer() {
        server = new EtcdServer();
    }

    @AfterAll
    static void stopServer() {
        server.close();
    }

    @AfterEach
    void closeClients() {
        backend.close();
        clients.close();
        server.deleteAll("mortise//");
    }

    final Intercepted connect() {
        return connect(clock::get);
    }

    final Intercepted connect(LongSupplier ticker) {
        return new Intercepted(
                List.of(new Connections.Address("127.0.0.1", server.port())),
                BackendContext.of(ticker, Duration.ofSeconds(3)));
    }
}
