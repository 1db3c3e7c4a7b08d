package dev.mortise.lock.jdbc.internal.connection;

import java.sql.SQLException;

/** Sessions on the application's connections, each given back after one call. */
public final class BorrowedSessions implements SessionSource {
    private final SessionFactory factory;
    private volatile boolean reopening;

    public BorrowedSessions(SessionFactory factory) {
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
