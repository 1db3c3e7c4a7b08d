package dev.mortise.lock.jdbc;

import dev.mortise.lock.ClockShim;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.StoreEvent;
import dev.mortise.lock.tck.Fault;
import dev.mortise.lock.tck.Faults;
import dev.mortise.lock.tck.ProtectedResource;
import dev.mortise.lock.tck.Store;
import dev.mortise.lock.tck.TcpProxy;
import dev.mortise.lock.tck.testing.Latency;
import java.io.IOException;
import java.sql.Connection;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.BooleanSupplier;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;

/**
 * Adapts a database to the kit, with its own server and proxy for faults. It can delay or block statements, and lose
 * their responses.
 */
final class TableStore implements Store, Faults {
    /** Short, because the kit's faults make calls wait for the whole timeout. */
    static final Duration CALL_TIMEOUT = Duration.ofSeconds(3);

    private final String title;
    private final Optional<ClockShim> shim;
    private final Optional<DatabaseServer> server;
    private final Optional<TcpProxy> proxy;
    private final TestStore table;
    private final TableFaults faults;
    private final Optional<UnaryOperator<Connection>> mistake;
    private final AtomicReference<AtomicBoolean> lose = new AtomicReference<>();
    private volatile Duration delay = Duration.ZERO;
    private Connection outsider;
    private volatile CountDownLatch blockAll = new CountDownLatch(0);

    interface Start<S extends DatabaseServer> {
        /** Starts a server with these additional environment variables. */
        S server(Map<String, String> environment);
    }

    interface Open<S extends DatabaseServer> {
        /** Returns a store whose clients connect to this port. */
        TestStore store(S server, int port);
    }

    /** Starts a server and a proxy for the kit. The title names the store in the report. */
    static <S extends DatabaseServer> TableStore of(String title, Start<S> start, Open<S> open)
            throws IOException, SQLException {
        return of(title, start, open, Optional.empty());
    }

    /** Starts a store whose clients' connections have a seeded bug. */
    static <S extends DatabaseServer> TableStore of(
            String title, Start<S> start, Open<S> open, UnaryOperator<Connection> mistake)
            throws IOException, SQLException {
        return of(title, start, open, Optional.of(mistake));
    }

    private static <S extends DatabaseServer> TableStore of(
            String title, Start<S> start, Open<S> open, Optional<UnaryOperator<Connection>> mistake)
            throws IOException, SQLException {
        Optional<ClockShim> shim = ClockShim.compiled();
        Optional<ClockShim.Clock> clock = shim.map(ClockShim::clock);
        S server = start.server(clock.map(ClockShim.Clock::environment).orElse(Map.of()));
        TcpProxy proxy = new TcpProxy(server.port());
        TestStore table = open.store(server, proxy.port());
        return new TableStore(title, table, shim, clock, Optional.of(server), Optional.of(proxy), mistake);
    }

    /** Adapts a database file that has no server. */
    static TableStore of(String title, TestStore file) throws SQLException {
        return new TableStore(
                title, file, Optional.empty(), Optional.empty(), Optional.empty(), Optional.empty(), Optional.empty());
    }

    private TableStore(
            String title,
            TestStore table,
            Optional<ClockShim> shim,
            Optional<ClockShim.Clock> clock,
            Optional<DatabaseServer> server,
            Optional<TcpProxy> proxy,
            Optional<UnaryOperator<Connection>> mistake)
            throws SQLException {
        this.title = title;
        this.table = table;
        this.shim = shim;
        this.server = server;
        this.proxy = proxy;
        this.mistake = mistake;
        faults = new TableFaults(table, server, proxy, clock);
        FencedNumbers.create(table.adminUrl());
    }

    @Override
    public LockBackend connect() {
        return connect(CALL_TIMEOUT);
    }

    @Override
    public LockBackend connect(Duration callTimeout) {
        return table.client(callTimeout, this::withFaults);
    }

    /** Wraps the connection to delay or block statements, or lose their responses, as the kit requests. */
    Connection withFaults(Connection connection) {
        return TestStore.losing(
                TestStore.observed(mistake.map(m -> m.apply(connection)).orElse(connection), this::before),
                sql -> changesALock(sql) && loses());
    }

    /** Whether the statement writes a lock's row. Losing the response to a session's setup would test nothing. */
    private static boolean changesALock(String sql) {
        // MariaDB's named locks run statements that the session has prepared.
        return sql.contains("EXECUTE mortise_")
                || (sql.contains("mortise_lock")
                        && Stream.of("INSERT", "UPDATE", "MERGE").anyMatch(sql::contains));
    }

    private boolean loses() {
        AtomicBoolean lost = lose.getAndSet(null);
        if (lost != null) {
            lost.set(true);
        }
        return lost != null;
    }

    private synchronized void outsider(String sql) throws SQLException {
        if (outsider == null || !outsider.isValid(5)) {
            // Connect once per server start, because on a busy machine that takes as long as a short lease.
            outsider = table.sql();
        }
        try (Statement statement = outsider.createStatement()) {
            statement.execute(sql);
        }
    }

    private void before(String sql) {
        Latency.inject(delay);
        if (table.ignoresBlock(sql)) {
            // The database does not block this read, so block it here. It must not return data older than the blocked
            // writes.
            try {
                blockAll.await();
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            }
        }
    }

    @Override
    public void evict(String name) {
        try {
            table.expire(name);
        } catch (SQLException e) {
            throw new IllegalStateException(e);
        }
    }

    @Override
    public Map<String, String> about() {
        Map<String, String> about = new LinkedHashMap<>();
        about.put("store", title);
        try (Connection connection = table.admin()) {
            about.put("version", connection.getMetaData().getDatabaseProductVersion());
            about.put("driver", connection.getMetaData().getDriverVersion());
        } catch (SQLException e) {
            throw new IllegalStateException(e);
        }
        about.put("clock", shim.isPresent() ? "stepped for real" : "as if stepped, by the ends of rows");
        return about;
    }

    @Override
    public Optional<Faults> faults() {
        return Optional.of(this);
    }

    @Override
    public void delayReplies(Duration by) {
        delay = by;
    }

    @Override
    public BooleanSupplier loseReply() {
        AtomicBoolean lost = new AtomicBoolean();
        lose.set(lost);
        return lost::get;
    }

    @Override
    public Optional<AutoCloseable> holdUp(String name) throws SQLException {
        if (table.blockAll().isEmpty()) {
            return Optional.empty();
        }
        CountDownLatch end = new CountDownLatch(1);
        outsider(table.blockAll());
        blockAll = end;
        return Optional.of(() -> {
            outsider(table.resume());
            end.countDown();
        });
    }

    @Override
    public void heal() {
        delay = Duration.ZERO;
        lose.set(null);
    }

    @Override
    public Collection<TcpProxy> clientProxies() {
        return proxy.stream().toList();
    }

    @Override
    public Set<Fault> possible() {
        return faults.possible();
    }

    @Override
    public Map<StoreEvent, String> impossible() {
        return faults.impossible();
    }

    @Override
    public AutoCloseable begin(Fault fault) throws Exception {
        return faults.begin(fault);
    }

    @Override
    public Optional<ProtectedResource.Reference> resource() {
        return Optional.of(new ProtectedResource.Reference(FencedNumbers.class, table.adminUrl()));
    }

    /** Returns no URI if a bug is seeded, because clients that connect by URI would not have it. */
    @Override
    public Optional<String> uri() {
        return mistake.isEmpty() ? Optional.of(table.arguments().get(0)) : Optional.empty();
    }

    @Override
    public Map<String, String> options() {
        return table.options(Map.of());
    }

    @Override
    public void close() throws Exception {
        table.close();
        proxy.ifPresent(TcpProxy::close);
        server.ifPresent(DatabaseServer::close);
        shim.ifPresent(ClockShim::close);
    }
}
