package dev.mortise.lock.jdbc;

import java.sql.SQLException;

/** Sessions on the application's connections, each given back after one call. */
final class BorrowedSessions implements SessionSource {
    private final Dialect dialect;
    private volatile boolean again;

    BorrowedSessions(Dialect dialect) {
        this.dialect = dialect;
    }

    @Override
    public Connected borrow(long nanos) throws SQLException {
        Connected db = new Connected(dialect.open(again, nanos));
        again = true;
        return db;
    }

    @Override
    public void giveBack(Connected db, boolean healthy) {
        db.close();
    }
}
