package dev.mortise.lock.jdbc;

import dev.mortise.lock.internal.ServerVersions;
import dev.mortise.lock.spi.Attempt;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.Guarantees;
import dev.mortise.lock.spi.Holder;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.Renewal;
import java.time.Duration;
import java.util.Collection;
import java.util.Optional;
import java.util.Set;

/**
 * The strategy {@code advisory}: a claim is a row, as with {@link TableBackend}, and in front of it the database's own
 * lock of a session, the key: a queue that wakes the next one at once, and the first to notice a death.
 *
 * <p><b>The row is the truth.</b> Nobody is granted a name whose row has another owner whose lease has not ended, whoever
 * has the key. So a session that dies, with its key, while its holder counts on its lease (a connection cut, a process of
 * the server killed, a restart) leaves an orphan, which the next one waits out with the key in hand; and its holder, if it
 * lives, renews the row over another session, and takes the key again if nobody has it. A grant or a renewal counts once
 * its commit was acknowledged, and that is when it is on the disk: so what a holder counts on is never lost to a crash.
 * When somebody died with a key that the server has not taken from it yet, its row ends all the same.
 *
 * <p><b>Sessions.</b> Each claim has one of its own, and so has each wait. The server ends a session of which it hears
 * nothing for a lease. One goes back for others only when the server has said that it has no key (it did not get one, or
 * gave it up); after an exception, an interrupt, a time out it is closed, because then nobody knows. Nothing is given up
 * twice: a session has at most one key, and asks for one only while it has none.
 *
 * <p><b>Threads and locks.</b> A {@link ClaimState} is used by one call at a time. A wait in the server's queue runs on a thread
 * of its own, because nothing wakes a thread that reads an answer; renewals of several claims run on some, so that one
 * that hangs does not hold up the others.
 */
final class AdvisoryBackend implements LockBackend, ServerVersions {

    private final AdvisoryDialect dialect;
    private final BackendContext context;
    private final AdvisorySessions sessions;
    private final Claims claims;
    private final AdvisoryRenewalBatch renewal;
    private final AdvisoryRelease release;

    private AdvisoryBackend(AdvisoryDialect dialect, BackendContext context, int limit) {
        this.dialect = dialect;
        this.context = context;
        sessions = new AdvisorySessions(dialect, context, this::onSweep);
        claims = new Claims(dialect, sessions, limit);
        renewal = new AdvisoryRenewalBatch(dialect, context, sessions, claims);
        release = new AdvisoryRelease(dialect, sessions, claims);
    }

    private void onSweep() {
        claims.dropExpired();
    }

    /** Connects at once, so that what is wrong with the database is found out here. */
    static AdvisoryBackend open(AdvisoryDialect dialect, BackendContext context, int limit) {
        AdvisoryBackend backend = new AdvisoryBackend(dialect, context, limit);
        try {
            backend.sessions.uninterrupted("open", false, backend.sessions.callEnd(), session -> true);
        } catch (RuntimeException e) {
            backend.close();
            throw e;
        }
        return backend;
    }

    @Override
    public Set<String> serverVersions() {
        return sessions.uninterrupted(
                "read the server version",
                false,
                sessions.callEnd(),
                session -> Set.of(session.db().serverVersion()));
    }

    @Override
    public Guarantees guarantees() {
        return dialect.guarantees();
    }

    @Override
    public String toString() {
        return dialect.store();
    }

    @Override
    public Attempt acquire(Claim claim, Duration patience) throws InterruptedException {
        return new AdvisoryAcquisition(dialect, context, sessions, claims, renewal, claim, patience).run();
    }

    @Override
    public Renewal renew(Collection<Grant> grants) {
        return renewal.renew(grants);
    }

    @Override
    public boolean release(Claim claim) {
        return release.release(claim);
    }

    @Override
    public Optional<Holder> holder(String name) {
        String encoded = StoredLayout.encode(Claim.requireName(name));
        String tried = "look at " + encoded;
        Row row = sessions.uninterrupted(
                        tried,
                        false,
                        sessions.callEnd(),
                        session -> Optional.ofNullable(sessions.look(session, tried, encoded)))
                .orElse(null);
        return row != null && row.live()
                ? Optional.of(Holder.of(String.valueOf(row.owner), row.token, Duration.ofMillis(row.rest)))
                : Optional.empty();
    }

    @Override
    public void close() {
        sessions.close();
    }
}
