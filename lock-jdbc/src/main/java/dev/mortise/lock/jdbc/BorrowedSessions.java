package dev.mortise.lock.jdbc;

import java.sql.SQLException;

/** Sessions on the application's connections, each given back after one call. */
final class BorrowedSessions implements SessionSource {
    private final SessionFactory factory;
    private volatile boolean again;

    BorrowedSessions(SessionFactory factory) {
        this.factory = factory;
    }

    @Override
    public Connected borrow(long nanos) throws SQLException {
        Connected db = new Connected(factory.open(again, nanos));
        again = true;
        return db;
    }

    @Override
    public void giveBack(Connected db, boolean healthy) {
        db.close();
    }
}
