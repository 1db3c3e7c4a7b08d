package dev.mortise.lock.jdbc;

import static dev.mortise.lock.jdbc.StoredLayout.ADVISORY;

import dev.mortise.lock.spi.Grant;
import java.sql.SQLException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;

/** {@code GET_LOCK} of MySQL. The statements of one request commit one after the other. */
final class MySqlAdvisory extends MySqlDialect implements NamedLocks {
    private static final String AWAIT = "SELECT GET_LOCK(?, ?), CONNECTION_ID()";

    MySqlAdvisory(ConnectionSource source, LockTable lockTable) {
        super(source, lockTable, ADVISORY, MariaDbAdvisory.GUARANTEES, MariaDbAdvisory.NOT_DURABLE);
    }

    @Override
    public Object key(String name) {
        return NamedLocks.key(database(), lockTable.name(), name);
    }

    @Override
    public Session open(boolean again, long nanos) throws SQLException {
        Session session = super.open(again, nanos);
        try {
            return new NamedSession(session, NamedSession.directId(session.connection()), false);
        } catch (SQLException | RuntimeException e) {
            session.close();
            throw e;
        }
    }

    @Override
    public String acquireWithKey(Connected db) {
        return statements().texts().acquire();
    }

    @Override
    public Taken take(Connected db, Object key, String name, String owner, long leaseMillis) throws SQLException {
        List<Object> parameters = new ArrayList<>(List.of(key));
        parameters.addAll(List.of(statements().acquireParameters(name, owner, leaseMillis)));
        parameters.add(key);
        List<List<Object[]>> answers = db.queries(
                TRY + NEXT + statements().texts().acquire() + " AND IS_USED_LOCK(?) = CONNECTION_ID()" + NEXT
                        + "SELECT LAST_INSERT_ID()",
                parameters.toArray());
        boolean had = NamedLocks.answer(db, answers.get(0));
        if (number(answers.get(1)) == 1) {
            return new Taken(had, number(answers.get(2)));
        }
        return new Taken(had, had ? statements().insert(db, name, owner, leaseMillis) : null);
    }

    /** {@code GET_LOCK} takes whole seconds here. */
    @Override
    public Duration shortestWait() {
        return Duration.ofSeconds(1);
    }

    @Override
    public boolean await(Connected db, Object key, long millis) throws SQLException {
        return NamedLocks.answer(db, db.queries(AWAIT, key, millis / 1000).get(0));
    }

    @Override
    public Released release(Connected db, Object key, String name, String owner) throws SQLException {
        List<List<Object[]>> answers = db.queries(texts().releaseLive + NEXT + UNLOCK, name, owner, key);
        boolean unlocked = NamedLocks.unlocked(db, answers.get(1));
        return new Released(number(answers.get(0)) == 1 || statements().clearEnded(db, name, owner), unlocked);
    }

    @Override
    public Kept renew(Connected db, Object key, Grant grant) throws SQLException {
        long lease = renewRow(db, grant);
        return new Kept(lease, number(db.queries(HAS, key).get(0)) == 1);
    }

    private static long number(List<Object[]> rows) {
        return ((Number) rows.get(0)[0]).longValue();
    }
}
