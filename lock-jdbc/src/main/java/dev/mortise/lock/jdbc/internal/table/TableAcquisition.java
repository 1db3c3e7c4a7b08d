package dev.mortise.lock.jdbc.internal.table;

import dev.mortise.lock.jdbc.internal.sql.Dialect;
import dev.mortise.lock.jdbc.internal.sql.Row;
import dev.mortise.lock.jdbc.internal.sql.RowGuarantees;
import dev.mortise.lock.jdbc.internal.sql.StoredLayout;
import dev.mortise.lock.jdbc.internal.sql.TableConnections;
import dev.mortise.lock.jdbc.internal.sql.TableConnections.Call;
import dev.mortise.lock.jdbc.internal.sql.TableConnections.SqlEffect;
import dev.mortise.lock.spi.Attempt;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import java.time.Duration;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Optional;
import java.util.Set;

/** Acquire and adopt for strategy {@code table}: one conditional statement each. Thread-safe. */
final class TableAcquisition {
    /** The first retry delay suggested to the engine: about one commit. */
    static final Duration PAUSE = Duration.ofMillis(5);

    /** How many names seen held are remembered. Forgetting one costs a statement that writes nothing. */
    private static final int REMEMBERED = 1024;

    /**
     * Names recently seen held. Their next attempt reads first, because a losing write can wait for a database lock.
     */
    private final Set<String> recentlyHeld = Collections.synchronizedSet(Collections.newSetFromMap(lru()));

    /** Names that this client recently released and has not tried to acquire since. */
    private final Set<String> recentlyReleased = Collections.synchronizedSet(Collections.newSetFromMap(lru()));

    /**
     * The owners of recent acquires, whose releases need not be durable. If an owner drops out of this set, its release
     * is durable anyway, which only costs a wait for the disk.
     */
    private final Set<String> acquirers = Collections.synchronizedSet(Collections.newSetFromMap(lru()));

    private final Dialect dialect;
    private final TableConnections connections;
    private final Batches batches;

    TableAcquisition(Dialect dialect, TableConnections connections, Batches batches) {
        this.dialect = dialect;
        this.connections = connections;
        this.batches = batches;
    }

    /**
     * Does not wait for a release, because the database sends no notification. It waits only until it can write,
     * and for one call timeout at most.
     *
     * <p>An interrupt during that wait leaves nothing behind. An interrupt during a statement is left set, and the
     * result is returned.
     */
    Attempt acquire(Claim claim) throws InterruptedException {
        long leaseMillis = RowGuarantees.leaseMillis(dialect.guarantees(), claim);
        Call call = connections.forAcquire();
        if (Thread.interrupted()) {
            throw new InterruptedException();
        }
        acquirers.add(claim.owner());
        return batches.acquire(claim, leaseMillis, call.deadline(), () -> acquireAlone(claim, leaseMillis, call));
    }

    private Attempt acquireAlone(Claim claim, long leaseMillis, Call call) throws InterruptedException {
        String name = StoredLayout.encode(claim.name());
        String operation = "acquire " + name;
        if (recentlyHeld.contains(name)) {
            Row row = connections.lookUp(operation, name, call);
            // If the row is ours, the grant's response was lost: repeat the request.
            if (row != null && row.live() && !claim.owner().equals(row.owner)) {
                return held(operation, name, row, call);
            }
        }
        String acquire = recentlyReleased.remove(name)
                ? dialect.statements().acquireAtOnce()
                : dialect.statements().texts().acquire();
        Optional<Grant> grant = connections.send(operation, SqlEffect.WRITE, call, (db, since) -> {
            dialect.stalledCommits().beforeAcquire(db.session);
            return Optional.ofNullable(dialect.statements().acquire(db, acquire, name, claim.owner(), leaseMillis))
                    .map(token -> claim.granted(Duration.ofMillis(leaseMillis), token, since));
        });
        if (grant.isPresent()) {
            recentlyHeld.remove(name);
            return Attempt.granted(grant.get());
        }
        Row row = connections.lookUp(operation, name, call);
        if (row == null || !row.live()) {
            // The lock has become free since the attempt, so the caller may retry at once.
            return Attempt.held(PAUSE, Duration.ZERO);
        }
        recentlyHeld.add(name);
        return held(operation, name, row, call);
    }

    private Attempt held(String operation, String name, Row row, Call call) throws InterruptedException {
        long remaining = row.remaining;
        if (remaining > row.leaseMillis + 1) {
            // More than a lease remains, so the clock was set back. One lease from now is still after the holder's
            // deadline.
            connections.send(operation, SqlEffect.NONE, call, (db, since) -> {
                dialect.statements().clamp(db, name, String.valueOf(row.owner));
                return true;
            });
            remaining = row.leaseMillis + 1;
        }
        return Attempt.held(PAUSE, Duration.ofMillis(remaining));
    }

    Optional<Grant> adopt(Grant held, Claim heir) {
        if (!held.name().equals(heir.name())) {
            throw new IllegalArgumentException("heir must have the same lock name: " + heir + ", not " + held.claim());
        }
        long leaseMillis = RowGuarantees.leaseMillis(dialect.guarantees(), heir);
        String name = StoredLayout.encode(heir.name());
        String operation = "adopt " + name;
        return connections.uninterrupted(call -> {
            Optional<Grant> grant = connections.send(
                    operation,
                    SqlEffect.WRITE,
                    call,
                    (db, since) -> Optional.ofNullable(
                                    dialect.statements().adopt(db, name, held, heir.owner(), leaseMillis))
                            .map(token -> heir.granted(Duration.ofMillis(leaseMillis), token, since)));
            if (grant.isEmpty()) {
                // Throws if the row has an unknown format or strategy.
                connections.lookUp(operation, name, call);
            }
            return grant;
        });
    }

    /** Forgets the claim, and returns whether it is known to come from an acquire, and not from an adopt. */
    boolean forget(Claim claim) {
        return acquirers.remove(claim.owner());
    }

    void onReleased(String encodedName) {
        recentlyReleased.add(encodedName);
    }

    @SuppressWarnings("serial") // The map is never serialized.
    private static Map<String, Boolean> lru() {
        return new LinkedHashMap<>(16, 0.75f, true) {
            @Override
            protected boolean removeEldestEntry(Map.Entry<String, Boolean> eldest) {
                return size() > REMEMBERED;
            }
        };
    }
}
