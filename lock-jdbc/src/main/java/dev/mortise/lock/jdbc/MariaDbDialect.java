package dev.mortise.lock.jdbc;

import static dev.mortise.lock.jdbc.StoredLayout.TABLE;

import dev.mortise.lock.spi.Guarantees;
import dev.mortise.lock.spi.StoreEvent;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/** MariaDB, whose server's clock is the database's clock. {@link MySqlDialect} overrides what differs there. */
class MariaDbDialect extends ServerDialect {
    static final String DDL = "mariadb.sql";

    /** With settings under which what was committed is on the disk. */
    static final Guarantees GUARANTEES = RowGuarantees.of(
            StoreEvent.RELEASE_AND_EXPIRY,
            StoreEvent.CLIENT_CRASH,
            StoreEvent.CONNECTION_LOSS,
            StoreEvent.STORE_RESTART);

    /** Without: a crash of the server or its machine may bring a row back as it was some time before. */
    static final Guarantees NOT_DURABLE =
            RowGuarantees.of(StoreEvent.RELEASE_AND_EXPIRY, StoreEvent.CLIENT_CRASH, StoreEvent.CONNECTION_LOSS);

    private static final Pattern VERSION = Pattern.compile("(\\d+)\\.(\\d+)\\..*");

    /** Between the statements of a request. */
    static final String NEXT = ";\n";

    /** Begins a statement with settings of its own. */
    static final String SET = "SET STATEMENT";

    /**
     * Of each statement: its time zone, that assignments run from left to right (which SIMULTANEOUS_ASSIGNMENT, a part of
     * ORACLE, changes), that it may answer all rows, and how long it waits for rows and tables, in seconds.
     * NO_BACKSLASH_ESCAPES must stay as it is: the driver quotes the next statement by the mode of the last response.
     */
    private static final String SETTINGS =
            "time_zone='+00:00', sql_mode=IF(FIND_IN_SET('NO_BACKSLASH_ESCAPES', @@sql_mode),"
                    + " 'STRICT_ALL_TABLES,NO_BACKSLASH_ESCAPES', 'STRICT_ALL_TABLES'), sql_select_limit=18446744073709551615,"
                    + " innodb_lock_wait_timeout=1, lock_wait_timeout=1";

    /** The longest wait for a lock, in milliseconds. */
    private static final long LOCK_WAIT = 1000;

    private final Guarantees whenDurable;
    private final Guarantees whenNot;

    /** The database of the table; null for the one that the first connection has. Always the same from then on. */
    private volatile @Nullable String database;

    private volatile @Nullable MariaDbSql texts;
    private final AbandonedSessions abandoned = new AbandonedSessions();

    /** The variable that tells the isolation. */
    private volatile String isolation = "tx_isolation";

    /** The strategy {@code table}. */
    MariaDbDialect(ConnectionSource source, @Nullable String database, LockTable lockTable) {
        this(source, database, lockTable, TABLE, GUARANTEES, NOT_DURABLE);
    }

    /** Promises the one or the other, as the server has it. */
    MariaDbDialect(
            ConnectionSource source,
            @Nullable String database,
            LockTable lockTable,
            String strategy,
            Guarantees whenDurable,
            Guarantees whenNot) {
        super(source, lockTable, strategy);
        this.whenDurable = whenDurable;
        this.whenNot = whenNot;
        this.database = database;
        if (database != null && (database.isEmpty() || database.length() > 64 || database.indexOf('\0') >= 0)) {
            throw new IllegalArgumentException("the database must have a name of 1 to 64 characters: " + database);
        }
    }

    /** The database of the table, from the first connection on. */
    final String database() {
        return Objects.requireNonNull(database, "not open");
    }

    final MariaDbSql texts() {
        return Objects.requireNonNull(texts, "not open");
    }

    @Override
    public Guarantees guarantees() {
        return isDurable() ? whenDurable : whenNot;
    }

    @Override
    public SqlErrors errors() {
        return new MariaDbErrors(tableInMessages(), DDL);
    }

    @Override
    public LockStatements statements() {
        return texts();
    }

    /** The table's name, which includes its database once that is known. */
    final String tableInMessages() {
        MariaDbSql sql = texts;
        return sql == null ? lockTable.name() : sql.table;
    }

    @Override
    PlainSession session(Connection connection) {
        return new MariaDbSession(connection);
    }

    @Override
    String product() {
        return "MariaDB";
    }

    /** The resource with the DDL. */
    String ddl() {
        return DDL;
    }

    /** Reads the server's settings, by their names in upper case, and refuses a server that cannot keep locks. */
    Map<String, String> checkServer(Connection connection, long end) throws SQLException {
        Map<String, String> is = new TreeMap<>();
        try (Statement statement = connection.createStatement();
                ResultSet rows = query(
                        statement,
                        limited(
                                "SELECT VARIABLE_NAME, VARIABLE_VALUE FROM information_schema.SESSION_VARIABLES"
                                        + " WHERE VARIABLE_NAME IN ('VERSION', 'WSREP_ON', 'READ_ONLY', 'INNODB_READ_ONLY',"
                                        + " 'TX_READ_ONLY', 'TRANSACTION_READ_ONLY', 'INNODB_FLUSH_LOG_AT_TRX_COMMIT',"
                                        + " 'INNODB_DOUBLEWRITE', 'INNODB_FLUSH_METHOD', 'DEBUG_NO_SYNC', 'LOG_BIN',"
                                        + " 'SYNC_BINLOG', 'BINLOG_FORMAT', 'TX_ISOLATION', 'TRANSACTION_ISOLATION',"
                                        + " 'AUTOCOMMIT', 'SERVER_ID')"
                                        + " UNION ALL SELECT VARIABLE_NAME, VARIABLE_VALUE FROM information_schema.GLOBAL_STATUS"
                                        + " WHERE VARIABLE_NAME IN ('SLAVE_RUNNING', 'SLAVES_RUNNING')"
                                        + " UNION ALL SELECT 'DATABASE', DATABASE() UNION ALL SELECT 'BEFORE', SYSDATE(6)"
                                        + " UNION ALL SELECT 'SLEPT', SLEEP(0.001) UNION ALL SELECT 'AFTER', SYSDATE(6)",
                                millis(end)))) {
            while (rows.next()) {
                is.put(rows.getString(1).toUpperCase(Locale.ROOT), String.valueOf(rows.getString(2)));
            }
        }
        requireServer(is);
        return is;
    }

    /** Connector/J's executeQuery refuses SET STATEMENT. */
    private static ResultSet query(Statement statement, String sql) throws SQLException {
        statement.execute(sql);
        return statement.getResultSet();
    }

    private void requireReadsOnPrimary(Connection connection, @Nullable String primary, long end) throws SQLException {
        String sql = MariaDbSql.onPrimary("SELECT @@server_id AS id");
        try (Statement statement = connection.createStatement();
                ResultSet row = query(statement, source.own() ? sql : limited(sql, millis(end)))) {
            if (row.next() && primary != null && !primary.equals(row.getString(1))) {
                throw new Refusal(
                        "a proxy sends SELECT … FOR UPDATE to another server than the writes",
                        "route such reads to the primary, or connect to it directly",
                        null);
            }
        }
    }

    @Override
    final void requireNoBacklog(Connection connection) throws SQLException {
        abandoned.requireNoneCommitting(connection);
    }

    @Override
    final void probe(Connection connection, boolean again, long end) throws SQLException {
        Map<String, String> is = checkServer(connection, end);
        if (source.own()) {
            settle(connection, is);
        }
        if (!again) {
            requireReadsOnPrimary(connection, is.get("SERVER_ID"), end);
        }
        boolean flushes = Set.of("1", "3").contains(is.getOrDefault("INNODB_FLUSH_LOG_AT_TRX_COMMIT", "1"))
                && !off(is, "INNODB_DOUBLEWRITE")
                && !Set.of("nosync", "littlesync")
                        .contains(is.getOrDefault("INNODB_FLUSH_METHOD", "").toLowerCase(Locale.ROOT))
                && !on(is, "DEBUG_NO_SYNC");
        // What the binary log lacks after a crash of the machine is undone.
        boolean logs = !on(is, "LOG_BIN") || is.getOrDefault("SYNC_BINLOG", "0").equals("1");
        declare(
                flushes && logs,
                again,
                "innodb_flush_log_at_trx_commit is not 1, or innodb_doublewrite"
                        + " is off, or there is a binary log and sync_binlog is not 1");
        isolation = is.containsKey("TRANSACTION_ISOLATION") ? "transaction_isolation" : "tx_isolation";
        if (texts == null) {
            String found = database == null ? is.get("DATABASE") : database;
            if (found == null || found.equals("null")) {
                throw new Refusal("no database is selected", "specify the database for the lock table", null);
            }
            database = found;
            texts = new MariaDbSql(
                    found, lockTable.name(), strategy(), product().equals("MySQL"));
        }
        MariaDbSql sql = texts();
        if (!usable(connection, end)) {
            if (again) {
                throw new Refusal(
                        "the table " + sql.table + " was dropped while it was in use",
                        "restore it, or stop all programs that use it first",
                        null);
            }
            create(connection, sql, end);
        }
    }

    /** Whatever the server or the URL has the driver set, each statement commits by itself, under READ COMMITTED. */
    void settle(Connection connection, Map<String, String> is) throws SQLException {
        try (Statement statement = connection.createStatement()) {
            statement.execute("SET SESSION " + SETTINGS);
            if (!on(is, "AUTOCOMMIT")) {
                statement.execute("SET autocommit = 1");
            }
            if (!is.getOrDefault("TRANSACTION_ISOLATION", is.getOrDefault("TX_ISOLATION", ""))
                    .equals("READ-COMMITTED")) {
                statement.execute("SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED");
            }
        }
    }

    static void requireServer(Map<String, String> is) throws Refusal {
        String version = is.getOrDefault("VERSION", "");
        Matcher numbers = VERSION.matcher(version);
        if (!version.contains("MariaDB")
                || !numbers.matches()
                || Integer.parseInt(numbers.group(1)) * 100 + Integer.parseInt(numbers.group(2)) < 1006) {
            throw new Refusal("the server is " + version, "use MariaDB 10.6 or later", null);
        }
        requireSettings(is);
    }

    /** The checks that hold for MySQL too. */
    static void requireSettings(Map<String, String> is) throws Refusal {
        if (on(is, "WSREP_ON")) {
            throw new Refusal(
                    "this server is a node of a Galera cluster, where each node has its own clock and"
                            + " session locks, and accepts writes independently",
                    "use a server that is not part of one",
                    null);
        }
        if (!off(is, "READ_ONLY") || on(is, "INNODB_READ_ONLY")) {
            throw Refusal.temporary(
                    "this server is read-only, like a replica, and can neither grant locks nor report their holders",
                    "connect to the primary",
                    null);
        }
        if (on(is, "SLAVE_RUNNING") || !is.getOrDefault("SLAVES_RUNNING", "0").equals("0")) {
            throw Refusal.temporary(
                    "this server is a replica, and locks acquired here do not exclude clients of the primary",
                    "connect to the primary",
                    null);
        }
        if (on(is, "TX_READ_ONLY") || on(is, "TRANSACTION_READ_ONLY")) {
            throw new Refusal(
                    "transactions are read-only here",
                    "set tx_read_only or transaction_read_only to 0, or use a writable DataSource",
                    null);
        }
        if (is.containsKey("BEFORE") && is.get("BEFORE").equals(is.get("AFTER"))) {
            throw new Refusal(
                    "the server runs with sysdate-is-now, so statements use a time that a session can"
                            + " override instead of the server's clock",
                    "start the server without sysdate-is-now",
                    null);
        }
        if (on(is, "LOG_BIN") && is.getOrDefault("BINLOG_FORMAT", "").equals("STATEMENT")) {
            throw new Refusal(
                    "the binary log cannot record writes made under READ COMMITTED (binlog_format = STATEMENT)",
                    "SET GLOBAL binlog_format = 'MIXED', or 'ROW'",
                    null);
        }
    }

    private static boolean on(Map<String, String> is, String variable) {
        return Set.of("ON", "1", "YES").contains(is.getOrDefault(variable, "").toUpperCase(Locale.ROOT));
    }

    private static boolean off(Map<String, String> is, String variable) {
        return Set.of("OFF", "0", "NO", "")
                .contains(is.getOrDefault(variable, "").toUpperCase(Locale.ROOT));
    }

    /** Whether the table is there; with all rights and columns that are needed, or else this fails. */
    private boolean usable(Connection connection, long end) throws SQLException {
        // No lock has this name: nothing is changed.
        try (PreparedStatement statement =
                connection.prepareStatement(limited(statements().texts().release(), millis(end)))) {
            statement.setString(1, "");
            statement.setString(2, "");
            statement.execute();
            return true;
        } catch (SQLException e) {
            if (e.getErrorCode() == 1146) {
                return false;
            }
            throw e;
        }
    }

    private void create(Connection connection, MariaDbSql sql, long end) throws SQLException {
        try (Statement statement = connection.createStatement()) {
            statement.execute(limited(lockTable.ddl(ddl(), sql.table), millis(end)));
        } catch (SQLException e) {
            throw e.getErrorCode() == 1142 || e.getErrorCode() == 1044
                    ? new Refusal(
                            "the table " + sql.table + " does not exist, and this user may not create it",
                            "run the statement CREATE TABLE … mortise_lock from the bundled " + ddl()
                                    + " there once, and GRANT SELECT, INSERT, UPDATE ON " + sql.table
                                    + " to the user",
                            null)
                    : e;
        }
        usable(connection, end);
    }

    /**
     * In the statement, so that it costs no round trip and ends with it, whatever the user, the server or a pool have set:
     * its time zone; that it may answer all rows; how long it waits for rows and for the table, in whole seconds; and how long it may take at all. That
     * is a power of two, so that there are few statements.
     */
    String limited(String sql, long millis) {
        long limit = Long.highestOneBit(Math.max(1, Math.min(millis, 3_600_000)));
        return SET + " " + SETTINGS + ", max_statement_time=" + limit / 1000 + "."
                + String.format(Locale.ROOT, "%03d", limit % 1000) + " FOR " + sql;
    }

    private static long millis(long end) {
        return Math.max(1, (end - System.nanoTime()) / 2_000_000);
    }

    /** What the sessions of MariaDB and MySQL share. */
    abstract class InnoDbSession extends PlainSession {
        private final @Nullable Long id;

        InnoDbSession(Connection connection) {
            super(connection, source, errors());
            id = Drivers.announcedId(connection);
        }

        /** Rolls back a transaction that the pool began, and refuses one that may be the caller's. */
        final void endPoolsTransaction() throws SQLException {
            if (connection.getAutoCommit() || !source.isExclusive(connection)) {
                throw transactionOpen(null);
            }
            connection.rollback();
        }

        @Override
        final void abandoned() {
            if (id != null) {
                abandoned.add(id);
            }
        }
    }

    /** Only the isolation cannot be set for one statement. */
    private final class MariaDbSession extends InnoDbSession {
        private static final String ISOLATE = "SET SESSION TRANSACTION ISOLATION LEVEL ";
        private String level = "";
        private long millis = 1;

        MariaDbSession(Connection connection) {
            super(connection);
        }

        @Override
        public void limit(long nanos) throws SQLException {
            super.limit(nanos);
            // Half of it: the server gives a wait up, and says so, before we do.
            millis = nanos / 2_000_000;
        }

        @Override
        public String limited(String sql) {
            if (source.own() && millis >= LOCK_WAIT) {
                // The session has the settings, and its waits for locks end sooner than the call.
                return sql;
            }
            StringBuilder all = new StringBuilder();
            for (String each : sql.split(NEXT, -1)) {
                all.append(all.length() == 0 ? "" : NEXT)
                        .append(each.startsWith(SET) ? each : MariaDbDialect.this.limited(each, millis));
            }
            return all.toString();
        }

        @Override
        void requireNoTransaction() throws SQLException {
            try (Statement statement = connection.createStatement();
                    ResultSet row = statement.executeQuery("SELECT @@in_transaction, @@" + isolation + " FOR UPDATE")) {
                row.next();
                if (row.getInt(1) != 0) {
                    endPoolsTransaction();
                }
                level = row.getString(2).replace('-', ' ');
            }
        }

        @Override
        void borrow() throws SQLException {
            super.borrow();
            if (!level.equals("READ COMMITTED")) {
                change(ISOLATE + "READ COMMITTED", ISOLATE + level);
            }
        }
    }
}
