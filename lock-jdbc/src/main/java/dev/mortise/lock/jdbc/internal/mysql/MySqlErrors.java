package dev.mortise.lock.jdbc.internal.mysql;

import java.sql.SQLException;
import java.util.concurrent.TimeUnit;

/** MySQL's errors, where they differ from MariaDB's. */
final class MySqlErrors extends MariaDbErrors {
    private static final int IDLE_DISCONNECT = 4031;

    MySqlErrors(String table, String ddl) {
        super(table, ddl);
    }

    @Override
    public boolean isBroken(SQLException e) {
        return super.isBroken(e) || e.getErrorCode() == IDLE_DISCONNECT;
    }

    /** MySQL's shortest wait for a row is one second. */
    @Override
    public long minRetryNanos() {
        return TimeUnit.MILLISECONDS.toNanos(1200);
    }
}
