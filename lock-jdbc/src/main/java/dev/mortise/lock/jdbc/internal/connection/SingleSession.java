package dev.mortise.lock.jdbc.internal.connection;

import java.sql.SQLException;
import java.util.concurrent.atomic.AtomicReference;
import org.jspecify.annotations.Nullable;

/** The single connection of an SQLite client, reopened after an error. Only one call may use it at a time. */
public final class SingleSession implements SessionSource {
    private final AtomicReference<@Nullable PreparedConnection> idle = new AtomicReference<>();
    private final SessionFactory factory;
    private volatile boolean reopening;
    private volatile boolean closed;

    public SingleSession(SessionFactory factory) {
        this.factory = factory;
    }

    @Override
    public PreparedConnection borrow(long nanos) throws SQLException {
        PreparedConnection db = idle.getAndSet(null);
        if (db == null) {
            db = new PreparedConnection(factory.open(reopening, nanos));
            reopening = true;
        }
        return db;
    }

    @Override
    public void giveBack(PreparedConnection db, boolean healthy) {
        idle.set(db);
        if (!healthy || closed) {
            discardIdle();
        }
    }

    @Override
    public void discardIdle() {
        PreparedConnection db = idle.getAndSet(null);
        if (db != null) {
            db.close();
        }
    }

    @Override
    public void close() {
        closed = true;
        discardIdle();
    }
}
