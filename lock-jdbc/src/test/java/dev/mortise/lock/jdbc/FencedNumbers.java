package dev.mortise.lock.jdbc;

import dev.mortise.lock.jdbc.internal.h2.H2Dialect;
import dev.mortise.lock.jdbc.internal.mysql.MariaDbDialect;
import dev.mortise.lock.jdbc.internal.mysql.MySqlDialect;
import dev.mortise.lock.jdbc.internal.postgres.PostgresDialect;
import dev.mortise.lock.jdbc.internal.sql.Ddl;
import dev.mortise.lock.jdbc.internal.sqlite.SqliteDialect;
import dev.mortise.lock.tck.internal.process.SqlNumbers;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.sql.Statement;

/** The kit's protected resource for databases: one number per lock, guarded by {@link JdbcFence}. */
public final class FencedNumbers extends SqlNumbers {
    private final JdbcFence fence = new JdbcFence();
    private final String url;

    /** Uses the database at this URL, whose tables {@link #create} has created. */
    public FencedNumbers(String url) {
        super(StaleTokenException.class);
        this.url = url;
    }

    /** Creates the tables, once for all processes. */
    static void create(String url) throws SQLException {
        try (Connection admin = DriverManager.getConnection(url);
                Statement statement = admin.createStatement()) {
            String ddl = switch (admin.getMetaData().getDatabaseProductName()) {
                case "SQLite" -> SqliteDialect.DDL;
                case "PostgreSQL" -> PostgresDialect.DDL;
                case "MariaDB" -> MariaDbDialect.DDL;
                case "MySQL" -> MySqlDialect.DDL;
                default -> H2Dialect.DDL;
            };
            statement.execute(Ddl.createTable(ddl, "mortise_fence"));
            statement.execute("CREATE TABLE tck_number (lock_name VARCHAR(200) PRIMARY KEY, held BIGINT NOT NULL)");
        }
    }

    @Override
    protected Connection connect() throws SQLException {
        return DriverManager.getConnection(url);
    }

    @Override
    protected void checkToken(Connection transaction, String name, long token) throws SQLException {
        fence.check(transaction, name, token);
    }
}
