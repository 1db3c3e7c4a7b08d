package dev.mortise.lock.jdbc;

import java.sql.SQLException;

/** Sessions on the application's connections, each given back after one call. */
final class BorrowedSessions implements SessionSource {
    private final SessionFactory factory;
    private volatile boolean reopening;

    BorrowedSessions(SessionFactory factory) {
        this.factory = factory;
    }

    @Override
    public PreparedConnection borrow(long nanos) throws SQLException {
        PreparedConnection db = new PreparedConnection(factory.open(reopening, nanos));
        reopening = true;
        return db;
    }

    @Override
    public void giveBack(PreparedConnection db, boolean healthy) {
        db.close();
    }
}
