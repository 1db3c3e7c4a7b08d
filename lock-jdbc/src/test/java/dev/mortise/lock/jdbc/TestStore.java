package dev.mortise.lock.jdbc;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.Stopwatch;
import dev.mortise.lock.TestLevel;
import dev.mortise.lock.jdbc.internal.connection.ConnectionSource;
import dev.mortise.lock.jdbc.internal.sql.Dialect;
import dev.mortise.lock.jdbc.internal.sql.LockTable;
import dev.mortise.lock.jdbc.internal.sql.ProviderOptions;
import dev.mortise.lock.jdbc.internal.sql.StoredLayout;
import dev.mortise.lock.jdbc.internal.table.TableBackend;
import dev.mortise.lock.spi.Attempt;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.BackendProvider;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.StoreUri;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;

/** A test's own store. It opens clients, and gives direct access as an administrator. */
abstract class TestStore implements AutoCloseable {
    /** The databases that the contract is tested on. */
    enum Kind {
        SQLITE {
            @Override
            TestStore open(Path folder) {
                return new SqliteStore(folder);
            }
        },
        POSTGRESQL {
            @Override
            TestStore open(Path folder) {
                return new PostgresStore();
            }
        },
        POSTGRESQL_ADVISORY {
            @Override
            TestStore open(Path folder) {
                return new PostgresStore(PostgresServer.shared(), "advisory");
            }
        },
        MARIADB {
            @Override
            TestStore open(Path folder) {
                return new MariaDbStore();
            }
        },
        MARIADB_ADVISORY {
            @Override
            TestStore open(Path folder) {
                return new MariaDbStore(MariaDbServer.shared(), "advisory");
            }
        },
        MYSQL {
            @Override
            TestStore open(Path folder) {
                return new MariaDbStore(MariaDbServer.sharedMySql(), "table");
            }
        },
        MYSQL_ADVISORY {
            @Override
            TestStore open(Path folder) {
                return new MariaDbStore(MariaDbServer.sharedMySql(), "advisory");
            }
        },
        H2 {
            @Override
            TestStore open(Path folder) {
                return new H2Store();
            }
        };

        abstract TestStore open(Path folder);

        /** The kinds of this level whose names match. */
        static Stream<Kind> matching(String regex) {
            return MySql.ifAtLevel(Stream.of(values()))
                    .filter(kind -> kind.name().matches(regex));
        }
    }

    /** Long enough for a busy machine. A test of a timeout sets a shorter one. */
    static final Duration CALL_TIMEOUT = Duration.ofSeconds(10);

    static final LockTable TABLE = new LockTable(LockTable.DEFAULT_NAME, true, null);
    static final int SESSIONS = Integer.parseInt(ProviderOptions.SESSIONS.fallback());
    static final Duration LEASE = Duration.ofSeconds(30);
    private static final AtomicLong OWNERS = new AtomicLong();

    /** Returns the repeat count for a probabilistic test, which the thorough level raises. */
    static int times(int usual, int thorough) {
        return TestLevel.THOROUGH.isIncluded() ? thorough : usual;
    }

    private final List<AutoCloseable> open = Collections.synchronizedList(new ArrayList<>());

    abstract BackendProvider provider();

    abstract StoreUri uri();

    /** Returns the store's URL and its options, as arguments for another process. */
    abstract List<String> arguments();

    /** Returns an administrator's URL, under which table names need no schema. */
    abstract String adminUrl();

    /** The database's clock in milliseconds, as an expression. */
    abstract String now();

    /**
     * Returns SQL that blocks the clients' statements until {@link #resume}, or an empty string if the database has
     * none.
     */
    abstract String blockAll();

    /** Returns the SQL that unblocks the clients' statements. */
    String resume() {
        return "ROLLBACK";
    }

    /** Whether this statement still runs while the others are blocked. */
    boolean ignoresBlock(String sql) {
        return false;
    }

    /** Returns a dialect whose connections are wrapped. */
    abstract Dialect dialect(Duration callTimeout, UnaryOperator<Connection> wrapping);

    interface Connect {
        Connection within(long nanos) throws SQLException;
    }

    /** Returns a source of wrapped connections that the backend owns. */
    static ConnectionSource source(String store, Connect connect, UnaryOperator<Connection> wrapping) {
        return new ConnectionSource() {
            @Override
            public String store() {
                return store;
            }

            @Override
            public boolean ownsConnections() {
                return true;
            }

            @Override
            public Connection connect(long nanos) throws SQLException {
                return wrapping.apply(connect.within(nanos));
            }
        };
    }

    static BackendContext context(Duration callTimeout) {
        return BackendContext.of(System::nanoTime, callTimeout);
    }

    /** Opens an independent client, like that of another process. */
    LockBackend client() {
        return client(CALL_TIMEOUT);
    }

    LockBackend client(Duration callTimeout) {
        return opened(provider().open(uri(), context(callTimeout)));
    }

    /** Returns the store's options, overridden by these. */
    Map<String, String> options(Map<String, String> more) {
        Map<String, String> options = new TreeMap<>();
        for (String option : arguments().subList(1, arguments().size())) {
            String[] parts = option.split("=", 2);
            options.put(parts[0], parts[1]);
        }
        options.putAll(more);
        return options;
    }

    LockBackend client(Map<String, String> more) {
        return opened(provider().open(StoreUri.parse(arguments().get(0), options(more)), context(CALL_TIMEOUT)));
    }

    /** A client whose connections are wrapped. */
    LockBackend client(Duration callTimeout, UnaryOperator<Connection> wrapping) {
        return client(context(callTimeout), wrapping);
    }

    LockBackend client(BackendContext context, UnaryOperator<Connection> wrapping) {
        return opened(open(context, wrapping));
    }

    LockBackend open(BackendContext context, UnaryOperator<Connection> wrapping) {
        return TableBackend.open(dialect(context.callTimeout(), wrapping), context);
    }

    /** Registers the client to be closed with this store. */
    LockBackend opened(LockBackend client) {
        open.add(client);
        return client;
    }

    static String owner() {
        return "test~" + OWNERS.incrementAndGet();
    }

    static Claim claim(String name) {
        return claim(name, LEASE);
    }

    static Claim claim(String name, Duration lease) {
        return Claim.of(name, owner(), lease);
    }

    static Attempt attempt(LockBackend client, Claim claim) {
        try {
            return client.acquire(claim, Duration.ZERO);
        } catch (InterruptedException e) {
            throw new AssertionError(e);
        }
    }

    static Optional<Grant> acquire(LockBackend client, Claim claim) {
        return attempt(client, claim).grant();
    }

    /** Acquires the claim, and fails the test if it is refused. */
    static Grant granted(LockBackend client, Claim claim) {
        return acquire(client, claim).orElseThrow(() -> new AssertionError("not granted: " + claim));
    }

    /** Asserts that {@code rest} is what remains of a {@link #LEASE} that began after the stopwatch was started. */
    static void assertRestOfLease(Duration rest, Stopwatch watch) {
        // The database rounds to milliseconds.
        assertThat(rest).isBetween(LEASE.minus(watch.elapsed()).minusMillis(2), LEASE.plusMillis(1));
    }

    /** Opens an administrator's connection, which is closed with this store. */
    Connection sql() throws SQLException {
        Connection connection = admin();
        open.add(connection);
        return connection;
    }

    /** Opens an administrator's connection, which the caller must close. */
    Connection admin() throws SQLException {
        return DriverManager.getConnection(adminUrl());
    }

    int change(String sql, Object... parameters) throws SQLException {
        try (Connection connection = admin();
                PreparedStatement statement = connection.prepareStatement(sql)) {
            for (int i = 0; i < parameters.length; i++) {
                statement.setObject(i + 1, parameters[i]);
            }
            return statement.executeUpdate();
        }
    }

    long number(String sql) throws SQLException {
        try (Connection connection = admin();
                Statement statement = connection.createStatement();
                ResultSet rows = statement.executeQuery(sql)) {
            if (!rows.next()) {
                throw new AssertionError("no row: " + sql);
            }
            return rows.getLong(1);
        }
    }

    /** Ends the lease now, as a step of the clock or an administrator would. */
    void expire(String name) throws SQLException {
        change("UPDATE mortise_lock SET until_ms = 1 WHERE name = ?", StoredLayout.encode(name));
    }

    interface Observer {
        void executes(String sql) throws SQLException;
    }

    /** Wraps the connection to report each prepared statement before it runs. The observer may throw to prevent it. */
    static Connection observed(Connection connection, Observer observer) {
        return wrapped(connection, sql -> {
            observer.executes(sql);
            return false;
        });
    }

    /** Wraps the connection so that each statement that matches {@code loses} runs and commits, and then throws. */
    static Connection losing(Connection connection, Predicate<String> loses) {
        return wrapped(connection, loses::test);
    }

    /** Wraps the connection to rewrite the SQL of prepared statements. */
    static Connection rewriting(Connection connection, UnaryOperator<String> rewritten) {
        return proxy(Connection.class, (method, arguments) -> {
            if (method.getName().equals("prepareStatement")) {
                arguments[0] = rewritten.apply((String) arguments[0]);
            }
            return method.invoke(connection, arguments);
        });
    }

    /** Reports each value of parameter {@code index}, counted from 1, of the statements that contain {@code text}. */
    static Connection recording(Connection connection, String text, int index, Consumer<String> values) {
        return proxy(Connection.class, (method, arguments) -> {
            Object result = method.invoke(connection, arguments);
            if (!(result instanceof PreparedStatement statement) || !((String) arguments[0]).contains(text)) {
                return result;
            }
            return proxy(PreparedStatement.class, (m, args) -> {
                if (m.getName().equals("setObject") && args[0].equals(index)) {
                    values.accept(args[1].toString());
                }
                return m.invoke(statement, args);
            });
        });
    }

    private interface Loses {
        boolean test(String sql) throws SQLException;
    }

    private static Connection wrapped(Connection connection, Loses loses) {
        return proxy(Connection.class, (method, arguments) -> {
            Object result = method.invoke(connection, arguments);
            if (!(result instanceof PreparedStatement statement)) {
                return result;
            }
            String sql = (String) arguments[0];
            return proxy(PreparedStatement.class, (m, args) -> {
                boolean runs =
                        List.of("executeQuery", "executeUpdate", "execute").contains(m.getName());
                boolean lost = runs && loses.test(sql);
                Object answer = m.invoke(statement, args);
                if (lost && Boolean.TRUE.equals(answer)) {
                    answer = statement.getResultSet();
                }
                if (lost && !(answer instanceof ResultSet)) {
                    // There are no rows left to read, so the statement has committed.
                    throw new SQLException("disk I/O error, says the test", null, 10);
                }
                if (lost) {
                    try (ResultSet rows = (ResultSet) answer) {
                        while (rows.next()) {
                            // Read to the end, where the statement commits.
                        }
                    }
                    throw new SQLException("disk I/O error, says the test", null, 10);
                }
                return answer;
            });
        });
    }

    interface Invocation {
        Object invoke(Method method, Object[] arguments) throws Throwable;
    }

    static <T> T proxy(Class<T> type, Invocation invocation) {
        return type.cast(Proxy.newProxyInstance(
                TestStore.class.getClassLoader(), new Class<?>[] {type}, (self, method, args) -> {
                    try {
                        return invocation.invoke(method, args);
                    } catch (InvocationTargetException e) {
                        throw e.getCause();
                    }
                }));
    }

    @Override
    public void close() throws Exception {
        for (AutoCloseable each : open) {
            each.close();
        }
    }
}
