package dev.mortise.lock.jdbc;

import dev.mortise.lock.jdbc.internal.h2.H2Dialect;
import dev.mortise.lock.jdbc.internal.h2.H2Url;
import dev.mortise.lock.jdbc.internal.sql.Dialect;
import dev.mortise.lock.spi.BackendProvider;
import dev.mortise.lock.spi.StoreUri;
import dev.mortise.lock.tck.testing.ServerProcess;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.SQLException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.UnaryOperator;
import org.h2.tools.Server;

/** A test's own database file, behind an H2 server in this process. */
final class H2Store extends TestStore {
    private static final AtomicInteger DATABASES = new AtomicInteger();
    private static Server shared;

    final String url;
    private final String adminUrl;

    H2Store() {
        this(shared().getPort(), shared().getPort());
    }

    /** Clients connect to {@code port}, which may be a proxy's, and the administrator to {@code adminPort}. */
    H2Store(int port, int adminPort) {
        String database = "/d" + DATABASES.incrementAndGet();
        url = "jdbc:h2:tcp://127.0.0.1:" + port + database;
        adminUrl = "jdbc:h2:tcp://127.0.0.1:" + adminPort + database;
    }

    static synchronized Server shared() {
        if (shared == null) {
            shared = serve();
        }
        return shared;
    }

    private static Server serve() {
        try {
            Path folder = Files.createTempDirectory("mh2");
            Server server = Server.createTcpServer("-tcpPort", "0", "-ifNotExists", "-baseDir", folder.toString())
                    .start();
            Runtime.getRuntime().addShutdownHook(new Thread(() -> {
                server.stop();
                ServerProcess.delete(folder);
            }));
            return server;
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        } catch (SQLException e) {
            throw new AssertionError(e);
        }
    }

    @Override
    BackendProvider provider() {
        return new H2Provider();
    }

    @Override
    StoreUri uri() {
        return StoreUri.parse(url, Map.of("user", "sa"));
    }

    @Override
    List<String> arguments() {
        return List.of(url, "user=sa");
    }

    @Override
    String adminUrl() {
        return adminUrl + ";USER=sa";
    }

    @Override
    String now() {
        return "CAST(FLOOR(EXTRACT(EPOCH FROM CURRENT_TIMESTAMP) * 1000) AS BIGINT)";
    }

    /** H2 has no such statement: it can lock existing rows, but cannot block inserts or reads. */
    @Override
    String blockAll() {
        return "";
    }

    @Override
    Dialect dialect(Duration callTimeout, UnaryOperator<Connection> wrapping) {
        H2Url own = new H2Url(uri(), callTimeout);
        return new H2Dialect(source(own.store(), own::connect, wrapping), null, TABLE);
    }
}
