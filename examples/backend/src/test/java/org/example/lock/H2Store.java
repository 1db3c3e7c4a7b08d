package org.example.lock;

import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.StoreUri;
import dev.mortise.lock.tck.ProxiedStore;
import java.io.IOException;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.PreparedStatement;
import java.sql.SQLException;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import org.h2.tools.Server;

/** An empty database in this JVM, which the clients reach through H2's TCP server and the TCK's proxy. */
final class H2Store extends ProxiedStore {
    private final String database = "mem:" + UUID.randomUUID();
    private final Server server;

    /** A direct connection, which also keeps the database in existence. */
    private final Connection admin;

    private H2Store(Server server) throws IOException, SQLException {
        super("127.0.0.1", server.getPort());
        this.server = server;
        admin = DriverManager.getConnection("jdbc:h2:" + database);
    }

    static H2Store start() throws IOException, SQLException {
        System.setProperty("h2.bindAddress", "127.0.0.1");
        return new H2Store(Server.createTcpServer("-tcpPort", "0", "-tcpDaemon").start());
    }

    @Override
    protected LockBackend connect(int port, BackendContext context) {
        return new SqlProvider().open(StoreUri.parse(uriAt(port), Map.of()), context);
    }

    /** With a URI, the TCK also starts client processes. */
    @Override
    public Optional<String> uri() {
        return Optional.of(uriAt(proxyPort()));
    }

    private String uriAt(int port) {
        return "sample://localhost:" + port + "/" + database;
    }

    /** Ends a claim as an operator would, without the backend and without the proxy. The row keeps its token. */
    @Override
    public void evict(String name) {
        execute("UPDATE locks SET owner = NULL WHERE name = ?", name);
    }

    void execute(String sql, String... values) {
        try (PreparedStatement statement = admin.prepareStatement(sql)) {
            for (int i = 0; i < values.length; i++) {
                statement.setString(i + 1, values[i]);
            }
            statement.execute();
        } catch (SQLException e) {
            throw new IllegalStateException(e);
        }
    }

    @Override
    public Map<String, String> about() {
        return Map.of("store", "Sample backend on H2");
    }

    @Override
    public void close() throws Exception {
        super.close();
        server.stop();
        admin.close();
    }
}
