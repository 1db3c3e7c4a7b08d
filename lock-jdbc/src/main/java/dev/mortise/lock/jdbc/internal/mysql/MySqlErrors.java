package dev.mortise.lock.jdbc.internal.mysql;

import java.sql.SQLException;
import java.util.concurrent.TimeUnit;

/** MySQL's errors, where they differ from MariaDB's. */
final class MySqlErrors extends MariaDbErrors {
    MySqlErrors(String table, String ddl) {
        super(table, ddl);
    }

    @Override
    public boolean isBroken(SQLException e) {
        return switch (e.getErrorCode()) {
            // The server has closed the connection, because it was idle, or all connections together use too much
            // memory.
            case 4031, 4081 -> true;
            // From 9.0, an offline server has these codes too.
            case 6400, 6401 -> true;
            default -> super.isBroken(e);
        };
    }

    /** MySQL's shortest wait for a row is one second. */
    @Override
    public long minRetryNanos() {
        return TimeUnit.MILLISECONDS.toNanos(1200);
    }
}
