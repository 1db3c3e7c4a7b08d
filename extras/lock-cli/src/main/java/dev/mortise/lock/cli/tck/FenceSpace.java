package dev.mortise.lock.cli.tck;

import dev.mortise.lock.cli.console.Failure;
import dev.mortise.lock.internal.Inputs;
import dev.mortise.lock.jdbc.JdbcFence;
import dev.mortise.lock.tck.ProtectedResource;
import java.io.IOException;
import java.io.InputStream;
import java.io.Writer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.Locale;
import java.util.Objects;
import java.util.Properties;
import java.util.UUID;
import java.util.concurrent.TimeUnit;

/**
 * A temporary namespace for the tables of {@link Fenced}: a schema in PostgreSQL and H2, a database in MariaDB and
 * MySQL, and a file beside the named one in SQLite. It is created before the run and dropped after it.
 */
final class FenceSpace implements AutoCloseable {
    private enum Database {
        POSTGRESQL("CREATE SCHEMA %s", "SET search_path TO %s", "SET lock_timeout = 3000", "DROP SCHEMA %s CASCADE"),
        MARIADB("CREATE DATABASE %s", "USE %s", "SET lock_wait_timeout = 3", "DROP DATABASE %s"),
        MYSQL("CREATE DATABASE %s", "USE %s", "SET lock_wait_timeout = 3", "DROP DATABASE %s"),
        H2("CREATE SCHEMA %s", "SET SCHEMA %s", "SET LOCK_TIMEOUT 3000", "DROP SCHEMA %s CASCADE"),
        SQLITE("", "", "", "");

        final String create;
        final String use;
        final String limitLockWait;
        final String drop;

        Database(String create, String use, String limitLockWait, String drop) {
            this.create = create;
            this.use = use;
            this.limitLockWait = limitLockWait;
            this.drop = drop;
        }

        String word() {
            return name().toLowerCase(Locale.ROOT);
        }
    }

    private final Properties values;
    private final Database database;
    private final String name;

    /** Uses the properties that {@link #reference} wrote. */
    FenceSpace(Properties values) {
        this.values = values;
        database = Database.valueOf(values.getProperty("database"));
        name = values.getProperty("name");
    }

    /**
     * Creates the namespace and its tables.
     *
     * @throws Failure if the URL is unsupported, or the user lacks the rights
     */
    static FenceSpace make(String url, String user, String password) throws Failure {
        Properties values = new Properties();
        for (Database each : Database.values()) {
            if (url.startsWith("jdbc:" + each.word() + ":")) {
                values.setProperty("database", each.name());
            }
        }
        if (!values.containsKey("database")) {
            throw new Failure(
                    Failure.USAGE,
                    "--fence must be the JDBC URL of a database in which JdbcFence works: jdbc:postgresql:, jdbc:mariadb:,"
                            + " jdbc:mysql:, jdbc:h2: or jdbc:sqlite:");
        }
        if (url.matches("(?is).*(password|pwd=|//[^/?:]*+:[^/]*@).*")) {
            throw new Failure(
                    Failure.USAGE,
                    "the --fence URL contains a password, which all users of this machine can see; move it to"
                            + " MORTISE_PASSWORD");
        }
        if (url.startsWith("jdbc:sqlite:") && (url.indexOf('?') >= 0 || url.contains(":memory:"))) {
            throw new Failure(Failure.USAGE, "a SQLite --fence URL must be jdbc:sqlite:PATH, without options");
        }
        values.setProperty("url", url);
        values.setProperty("user", user);
        values.setProperty("password", password);
        values.setProperty(
                "name", "tck_" + UUID.randomUUID().toString().replace("-", "").substring(0, 12));
        FenceSpace made = new FenceSpace(values);
        try {
            made.create();
        } catch (SQLException e) {
            String advice = String.valueOf(e.getMessage()).startsWith("No suitable driver")
                    ? "check the URL, and list its driver's jar in MORTISE_CLASSPATH"
                    : made.needs();
            throw new Failure(
                    Failure.UNAVAILABLE,
                    "cannot create the --fence tables in " + url + ": " + e.getMessage() + "; " + advice,
                    e);
        }
        return made;
    }

    private String needs() {
        return switch (database) {
            case POSTGRESQL, H2 -> "connect as a user (MORTISE_USER, MORTISE_PASSWORD) who may create a schema";
            case MARIADB, MYSQL -> "connect as a user (MORTISE_USER, MORTISE_PASSWORD) who may create a database";
            case SQLITE -> "use a path in a writable directory";
        };
    }

    private void create() throws SQLException {
        try (Connection connection = open()) {
            if (database != Database.SQLITE) {
                execute(connection, database.create);
            }
        }
        try (Connection connection = connect()) {
            execute(connection, ddl());
            execute(connection, "CREATE TABLE tck_number (lock_name VARCHAR(200) PRIMARY KEY, held BIGINT NOT NULL)");
        } catch (SQLException e) {
            try {
                drop();
            } catch (SQLException | IOException again) {
                e.addSuppressed(again);
            }
            throw e;
        }
    }

    /** Returns lock-jdbc's DDL statement for the fence table. */
    private String ddl() {
        String file = database.word() + ".sql";
        try (InputStream in = Objects.requireNonNull(JdbcFence.class.getResourceAsStream(file), file)) {
            String text = new String(in.readAllBytes(), StandardCharsets.UTF_8).replaceAll("(?m)--.*$", "");
            for (String statement : text.split(";", -1)) {
                if (statement.contains("mortise_fence")) {
                    return statement.strip();
                }
            }
        } catch (IOException e) {
            throw new IllegalStateException(file, e);
        }
        throw new IllegalStateException(file + " does not define the table mortise_fence");
    }

    private Connection open() throws SQLException {
        Properties login = new Properties();
        for (String each : new String[] {"user", "password"}) {
            if (!values.getProperty(each).isEmpty()) {
                login.setProperty(each, values.getProperty(each));
            }
        }
        DriverManager.setLoginTimeout(10);
        if (database == Database.SQLITE) {
            login.clear();
            login.setProperty("journal_mode", "WAL");
            login.setProperty("busy_timeout", "10000");
            return DriverManager.getConnection("jdbc:sqlite:" + file(""), login);
        }
        return DriverManager.getConnection(values.getProperty("url"), login);
    }

    private Path file(String suffix) {
        return Inputs.path(values.getProperty("url").substring("jdbc:sqlite:".length()) + "-" + name + suffix);
    }

    /** Returns a connection that resolves unqualified table names in this namespace. */
    Connection connect() throws SQLException {
        Connection connection = open();
        try {
            if (database != Database.SQLITE) {
                execute(connection, database.use);
            }
            return connection;
        } catch (SQLException e) {
            connection.close();
            throw e;
        }
    }

    private void execute(Connection connection, String sql) throws SQLException {
        try (Statement statement = connection.createStatement()) {
            statement.execute(String.format(Locale.ROOT, sql, name));
        }
    }

    /**
     * Returns the reference with which the TCK's processes open the resource.
     *
     * @param file a private file for the login, because other users can read a process's arguments
     */
    ProtectedResource.Reference reference(Path file) throws IOException {
        try (Writer out = Files.newBufferedWriter(file)) {
            values.store(out, null);
        }
        return new ProtectedResource.Reference(Fenced.class, file.toString());
    }

    @Override
    public String toString() {
        return values.getProperty("url");
    }

    /** Drops the namespace. It retries for 30 s, because a killed client's transaction may still hold locks. */
    @Override
    public void close() throws Failure {
        long end = System.nanoTime() + TimeUnit.SECONDS.toNanos(30);
        boolean interrupted = Thread.interrupted();
        try {
            while (true) {
                try {
                    drop();
                    return;
                } catch (SQLException | IOException e) {
                    if (System.nanoTime() - end > 0) {
                        throw new Failure(
                                Failure.UNAVAILABLE,
                                "cannot drop the --fence tables in " + this + ": " + e.getMessage() + "; remove "
                                        + left() + " manually",
                                e);
                    }
                }
                try {
                    TimeUnit.MILLISECONDS.sleep(200);
                } catch (InterruptedException e) {
                    interrupted = true;
                }
            }
        } finally {
            if (interrupted) {
                Thread.currentThread().interrupt();
            }
        }
    }

    private String left() {
        return switch (database) {
            case POSTGRESQL, H2 -> "the schema " + name;
            case MARIADB, MYSQL -> "the database " + name;
            case SQLITE -> file("").toString();
        };
    }

    private void drop() throws SQLException, IOException {
        if (database == Database.SQLITE) {
            for (String suffix : new String[] {"", "-wal", "-shm", "-journal"}) {
                Files.deleteIfExists(file(suffix));
            }
            return;
        }
        try (Connection connection = open()) {
            execute(connection, database.limitLockWait);
            execute(connection, database.drop);
        }
    }
}
