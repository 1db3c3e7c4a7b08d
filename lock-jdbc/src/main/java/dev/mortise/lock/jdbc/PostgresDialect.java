package dev.mortise.lock.jdbc;

import static dev.mortise.lock.jdbc.SqlErrors.state;
import static dev.mortise.lock.jdbc.StoredLayout.FORMAT;
import static dev.mortise.lock.jdbc.StoredLayout.TABLE;

import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.Guarantees;
import dev.mortise.lock.spi.StoreEvent;
import java.nio.charset.StandardCharsets;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.regex.Pattern;

/** PostgreSQL, whose server's clock is the database's clock. */
class PostgresDialect extends ServerDialect {
    static final String DDL = "postgresql.sql";

    /** With settings under which what was committed is on the disk. */
    static final Guarantees GUARANTEES = RowGuarantees.of(
            StoreEvent.RELEASE_AND_EXPIRY,
            StoreEvent.CLIENT_CRASH,
            StoreEvent.CONNECTION_LOSS,
            StoreEvent.STORE_RESTART);

    /** Without: a crash of the server may bring a row back as it was some time before. */
    static final Guarantees NOT_DURABLE =
            RowGuarantees.of(StoreEvent.RELEASE_AND_EXPIRY, StoreEvent.CLIENT_CRASH, StoreEvent.CONNECTION_LOSS);

    private static final int OLDEST = 14;

    /**
     * Not now(), which is the time of the transaction's start, before it waited for a row. Rounded down.
     */
    private static final String NOW = "floor(extract(epoch FROM clock_timestamp()) * 1000)::bigint";

    private static final String MICROS = "floor(extract(epoch FROM clock_timestamp()) * 1000000)::bigint";

    /**
     * In the statement, so that it costs no round trip and ends with it, whatever the role, the database or a pool have
     * set. It is evaluated before the row is waited for.
     */
    static final String WAITS = "set_config('lock_timeout', ?, true)";

    /**
     * Part of every write that must last, whatever the role or the database has set: the commit waits for the disk and
     * for a synchronous standby, and the server warns if that wait is cancelled.
     */
    private static final String DURABLE =
            "set_config('synchronous_commit', 'on', true) || set_config('client_min_messages', 'warning', true)";

    /** The form of PostgreSQL's own {@code version()}. Imitations add their name, or leave out the compiler. */
    private static final Pattern GENUINE = Pattern.compile(
            "PostgreSQL \\d+(\\.\\d+|[a-z]+\\d*)( \\((?![^)]*(Greenplum|Cloudberry))[^)]*\\))?( on \\S+)?, compiled by .*, \\d+-bit");

    private static String until(String lease) {
        return NOW + " + " + lease + " + 1";
    }

    final String schema;
    final String tableName;
    private final Guarantees whereDurable;
    private final Guarantees elsewhere;

    /** The schema as it stands in a statement. */
    private final String quoted;

    private final String table;
    private final String ours;
    private final Statements statements;
    private final String renew;

    /** Whether sessions default to another isolation than READ COMMITTED. */
    private volatile boolean isolate;

    PostgresDialect(ConnectionSource source, String schema, LockTable lockTable) {
        this(source, schema, lockTable, TABLE, GUARANTEES, NOT_DURABLE);
    }

    /** The same for another strategy. */
    PostgresDialect(
            ConnectionSource source,
            String schema,
            LockTable lockTable,
            String strategy,
            Guarantees whereDurable,
            Guarantees elsewhere) {
        super(source, lockTable, strategy);
        this.schema = schema;
        this.whereDurable = whereDurable;
        this.elsewhere = elsewhere;
        if (schema.isEmpty() || schema.indexOf('\0') >= 0 || schema.getBytes(StandardCharsets.UTF_8).length > 63) {
            throw new IllegalArgumentException("schema must be a name of 1 to 63 bytes");
        }
        quoted = '"' + schema.replace("\"", "\"\"") + '"';
        tableName = lockTable.name().toLowerCase(Locale.ROOT);
        table = quoted + (tableName.equals(LockTable.USUAL_NAME) ? "." + tableName : ".\"" + tableName + '"');
        ours = StoredLayout.isLockRow("l.");
        // Who would lose does not get as far as the row: locking it would be a write, with a commit on the disk.
        String acquire = acquire("NOT EXISTS (SELECT 1 FROM " + table
                + " l WHERE l.name = q.name AND l.owner <> q.owner" + " AND l.until_ms > " + NOW + ")");
        String look = "SELECT l.format, l.strategy, l.owner, l.token, l.lease_ms, l.until_ms - (" + NOW + ") FROM "
                + table + " l WHERE l.name = ?";
        // Judged by the row as it was locked, not as the statement's snapshot has it. A row that the snapshot has with
        // this owner and token, and that was not to be locked, is unknown.
        renew = "WITH asked AS MATERIALIZED (SELECT a.name, a.owner, a.token, " + DURABLE + " AS durable"
                + " FROM unnest(?::text[], ?::text[], ?::bigint[]) AS a(name, owner, token)),"
                + " mine AS MATERIALIZED (SELECT l.name, l.owner, l.token, l.until_ms FROM asked a JOIN " + table + " l"
                + " ON l.name = a.name AND l.owner = a.owner AND l.token = a.token AND " + ours
                + " FOR NO KEY UPDATE OF l SKIP LOCKED),"
                + " renewed AS (UPDATE " + table + " l SET until_ms = " + until("l.lease_ms") + " FROM mine m"
                + " WHERE l.name = m.name AND m.until_ms > " + NOW + " RETURNING l.name, l.owner, l.token, l.lease_ms)"
                + " SELECT a.name, a.owner, a.token, r.lease_ms FROM asked a"
                + " LEFT JOIN renewed r USING (name, owner, token) LEFT JOIN mine m USING (name, owner, token)"
                + " LEFT JOIN " + table + " l ON l.name = a.name AND l.owner = a.owner AND l.token = a.token AND "
                + ours
                + " WHERE l.name IS NULL OR m.name IS NOT NULL";
        String release = "UPDATE " + table + " l SET owner = NULL"
                + " FROM (SELECT ?::text AS name, ?::text AS owner, " + WAITS + " AS waits,"
                // A release that a crash undoes is a lease that ends by itself: not worth a wait for the disk.
                + " set_config('synchronous_commit', 'off', true) AS soon) q"
                + " WHERE l.name = q.name AND l.owner = q.owner AND " + ours
                + " RETURNING CASE WHEN l.until_ms > " + NOW + " THEN 1 ELSE 0 END";
        // Locked first and judged then: an UPDATE alone judges before it waits, and again only if the row was changed.
        String adopt =
                "WITH q AS MATERIALIZED (SELECT ?::text AS name, ?::text AS held, ?::bigint AS token, ?::text AS heir,"
                        + " ?::bigint AS lease, " + WAITS + " AS waits, " + DURABLE + " AS durable),"
                        + " mine AS MATERIALIZED (SELECT l.name, l.owner, l.token, l.until_ms FROM q JOIN " + table
                        + " l"
                        + " ON l.name = q.name WHERE " + ours
                        + " AND ((l.owner = q.held AND l.token = q.token) OR l.owner = q.heir) FOR NO KEY UPDATE OF l)"
                        + " UPDATE " + table + " l SET"
                        + " token = CASE WHEN m.owner = q.heir THEN m.token ELSE greatest(m.token + 1, " + MICROS
                        + ") END,"
                        + " owner = q.heir, lease_ms = q.lease, until_ms = " + until("q.lease")
                        + " FROM q, mine m WHERE l.name = m.name AND m.until_ms > " + NOW
                        + " RETURNING l.token";
        String clamp = "UPDATE " + table + " l SET until_ms = " + until("l.lease_ms")
                + " FROM (SELECT ?::text AS name, ?::text AS owner, " + WAITS + " AS waits) q"
                + " WHERE l.name = q.name AND l.owner = q.owner AND " + ours
                + " AND l.until_ms > " + until("l.lease_ms")
                + " RETURNING 1";
        statements = new Statements(
                acquire,
                look,
                release,
                adopt,
                clamp,
                Pruning.of(table, NOW, "?"),
                Marks.of(table, "?", DURABLE + " IS NOT NULL"),
                Listing.of(table, NOW, "?"));
    }

    /** {@link Dialect.Statements#acquire} that gets as far as the row only where this holds. */
    final String acquire(String condition) {
        return "INSERT INTO " + table + " AS l (name, format, strategy, token, owner, lease_ms, until_ms)"
                + " SELECT q.name, " + FORMAT + ", '" + strategy() + "', " + MICROS + ", q.owner, q.lease, "
                + until("q.lease")
                + " FROM (SELECT ?::text AS name, ?::text AS owner, ?::bigint AS lease, " + WAITS + " AS waits, "
                + DURABLE + " AS durable) q"
                + " WHERE " + condition
                + " ON CONFLICT (name) DO UPDATE SET"
                + " token = CASE WHEN l.owner = excluded.owner AND l.until_ms > " + NOW + " THEN l.token"
                + " ELSE greatest(l.token + 1, " + MICROS + ") END,"
                + " strategy = excluded.strategy, owner = excluded.owner, lease_ms = excluded.lease_ms, until_ms = "
                + until("excluded.lease_ms")
                + " WHERE " + ours
                + " AND (l.owner IS NULL OR l.until_ms <= " + NOW + " OR l.owner = excluded.owner)"
                + " RETURNING l.token";
    }

    @Override
    public Guarantees guarantees() {
        return isDurable() ? whereDurable : elsewhere;
    }

    @Override
    public SqlErrors errors() {
        return new PostgresErrors(table, quoted);
    }

    // ---- Connections ---------------------------------------------------------------------------------------------

    @Override
    PlainSession session(Connection connection) {
        return new PostgresSession(connection, source, errors(), isolate);
    }

    @Override
    final String product() {
        return "PostgreSQL";
    }

    /** In one statement. */
    @Override
    final void probe(Connection connection, boolean again, long end) throws SQLException {
        boolean there;
        boolean usable;
        try (PreparedStatement statement = connection.prepareStatement("SELECT pg_is_in_recovery(),"
                + " current_setting('transaction_read_only'), current_setting('transaction_isolation'),"
                + " current_setting('server_version_num')::int / 10000, current_setting('fsync'),"
                + " current_setting('full_page_writes'), coalesce(t.relpersistence, 'p') = 'p',"
                + " t.oid IS NOT NULL, has_table_privilege(t.oid, 'SELECT') AND has_table_privilege(t.oid, 'INSERT')"
                + " AND has_table_privilege(t.oid, 'UPDATE'), n.oid IS NOT NULL, version(), pg_backend_pid()"
                + " FROM (SELECT ?::text AS name) q LEFT JOIN pg_catalog.pg_namespace n ON n.nspname = q.name"
                + " LEFT JOIN pg_catalog.pg_class t ON t.relnamespace = n.oid AND t.relname = ?")) {
            statement.setString(1, schema);
            statement.setString(2, tableName);
            try (ResultSet row = statement.executeQuery()) {
                row.next();
                if (!row.getString(11).startsWith("PostgreSQL ")) {
                    throw new Refusal(
                            "the server uses the PostgreSQL protocol but is not PostgreSQL: "
                                    + row.getString(11).split("[ ,]", 2)[0],
                            "use a PostgreSQL server; locks on other servers may not be exclusive",
                            null);
                }
                if (!again && !GENUINE.matcher(row.getString(11)).matches()) {
                    System.getLogger(PostgresDialect.class.getName())
                            .log(
                                    System.Logger.Level.WARNING,
                                    store() + ": the server may only imitate PostgreSQL, and locks on it are untested;"
                                            + " check them with mortise tck. Its version: " + row.getString(11));
                }
                if (row.getBoolean(1)) {
                    throw Refusal.temporary(
                            "this server is a replica, which can neither grant locks nor report their holders",
                            "connect to the primary; with several hosts in the URL add targetServerType=primary",
                            null);
                }
                boolean proxied = isProxied(connection, row.getInt(12));
                if (row.getString(2).equals("on")) {
                    makeWritable(connection, source.own() && !proxied);
                }
                if (row.getInt(4) < OLDEST) {
                    throw new Refusal("the server is PostgreSQL " + row.getInt(4), "use " + OLDEST + " or later", null);
                }
                // Strategy advisory sets the isolation of its sessions.
                isolate = strategy().equals(TABLE) && !row.getString(3).equals("read committed");
                // A proxy may lend the server's session to others between two statements.
                if (source.own() && strategy().equals(TABLE) && proxied) {
                    Drivers.call(connection, Drivers.POSTGRES, "setPrepareThreshold", 0);
                }
                declare(
                        row.getString(5).equals("on") && row.getString(6).equals("on") && row.getBoolean(7),
                        again,
                        "fsync or full_page_writes is off, or the lock table is unlogged");
                there = row.getBoolean(8);
                usable = row.getBoolean(9);
                if (!row.getBoolean(10)) {
                    throw new Refusal(
                            "there is no schema " + quoted,
                            "create it, or set the option schema to another schema",
                            null);
                }
            }
        }
        if (!there) {
            if (again) {
                throw new Refusal(
                        "the table " + table + " was dropped while it was in use",
                        "restore it, or stop all programs that use it first",
                        null);
            }
            create(connection, end);
        } else if (!usable) {
            throw new Refusal(
                    "this role may not use the table " + table,
                    "GRANT SELECT, INSERT, UPDATE ON " + table + " TO the role",
                    null);
        }
        try (PreparedStatement statement = connection.prepareStatement(statements.look())) {
            // No lock has this name; a table with other columns fails here.
            statement.setString(1, "");
            statement.executeQuery().close();
        }
    }

    /** Overrides the default of a role or database in a session of our own. The server's default marks a demoted primary. */
    private static void makeWritable(Connection connection, boolean ownSession) throws SQLException {
        try (Statement statement = connection.createStatement()) {
            try (ResultSet row = statement.executeQuery("SELECT 1 FROM pg_catalog.pg_settings WHERE name ="
                    + " 'default_transaction_read_only' AND source IN ('configuration file', 'command line')")) {
                if (row.next()) {
                    throw Refusal.temporary(
                            "the server has default_transaction_read_only on, as a demoted primary does",
                            "connect to the primary, or ALTER ROLE … SET default_transaction_read_only = off",
                            null);
                }
            }
            if (!ownSession) {
                throw new Refusal(
                        "transactions are read-only here",
                        "ALTER ROLE … SET default_transaction_read_only = off, or use a writable DataSource",
                        null);
            }
            statement.execute("SET default_transaction_read_only = off");
        }
    }

    /** The process that the other side named at connect: a proxy names none of the server's. Zero if unknown. */
    static int announcedProcess(Connection connection) {
        return Drivers.call(connection, Drivers.POSTGRES, "getBackendPID") instanceof Integer process ? process : 0;
    }

    private static boolean isProxied(Connection connection, int process) {
        return announcedProcess(connection) != process;
    }

    /** Eight clients may come here at the same moment: IF NOT EXISTS looks first, and can fail at the second. */
    private void create(Connection connection, long end) throws SQLException {
        while (true) {
            try (Statement statement = connection.createStatement()) {
                statement.execute(lockTable.ddl(DDL, table));
                return;
            } catch (SQLException e) {
                boolean raced = Set.of("23505", "42P07", "42710").contains(state(e));
                if (!raced || System.nanoTime() - end > 0) {
                    throw state(e).equals("42501")
                            ? new Refusal(
                                    "the lock table does not exist, and this role may not create it in the schema "
                                            + quoted,
                                    "run the statement CREATE TABLE … mortise_lock from the bundled"
                                            + " postgresql.sql in that schema once, and GRANT SELECT, INSERT, UPDATE"
                                            + " on it; or set the option schema to another schema",
                                    e)
                            : e;
                }
            }
        }
    }

    @Override
    public boolean limitsWaits() {
        return true;
    }

    // ---- Statements ----------------------------------------------------------------------------------------------

    @Override
    public Statements statements() {
        return statements;
    }

    @Override
    public Query renew(List<Grant> grants) {
        String[] names = new String[grants.size()];
        String[] owners = new String[grants.size()];
        Long[] tokens = new Long[grants.size()];
        for (int i = 0; i < names.length; i++) {
            Grant grant = grants.get(i);
            names[i] = StoredLayout.encode(grant.name());
            owners[i] = grant.owner();
            tokens[i] = grant.token();
        }
        return new Query(renew, List.of(names, owners, tokens));
    }

    @Override
    public boolean silenceMeansEnded() {
        return false;
    }

    @Override
    public int largestBatch() {
        // One request that the system's buffers take, so that a server that reads nothing cannot make the sender wait.
        return 1024;
    }
}
