package dev.mortise.lock.redis;

import dev.mortise.lock.internal.call.Effect;
import dev.mortise.lock.internal.call.StoreFailure;
import dev.mortise.lock.internal.concurrent.Deadline;
import dev.mortise.lock.redis.internal.connection.Failures;
import dev.mortise.lock.redis.internal.connection.TimedConnection;
import dev.mortise.lock.spi.Claim;
import java.lang.System.Logger;
import java.lang.System.Logger.Level;
import java.util.concurrent.TimeUnit;
import redis.clients.jedis.CommandArguments;
import redis.clients.jedis.Protocol;
import redis.clients.jedis.exceptions.JedisDataException;
import redis.clients.jedis.exceptions.JedisException;

/** Implements option {@code replicas}: a grant, renewal or mark counts only after enough replicas acknowledge it. */
final class Replicas {
    private static final Logger LOG = System.getLogger(Replicas.class.getName());

    private final Settings settings;
    private final Release release;

    Replicas(Settings settings, Release release) {
        this.settings = settings;
        this.release = release;
    }

    /** Whether the preceding writes on this connection reached enough replicas in time. */
    boolean acknowledged(TimedConnection connection, Deadline wait) {
        return settings.replicas() == 0 || waitForReplicas(connection, wait) >= settings.replicas();
    }

    /** Releases a new grant and throws, unless enough replicas acknowledge it. */
    void require(TimedConnection connection, Deadline wait, StoredLayout keys, Claim claim, String what)
            throws StoreFailure {
        if (settings.replicas() == 0) {
            return;
        }
        long acknowledged = 0;
        JedisDataException error = null;
        try {
            acknowledged = waitForReplicas(connection, wait);
            if (acknowledged >= settings.replicas()) {
                return;
            }
        } catch (JedisDataException e) {
            error = e; // WAIT failed, but the grant exists.
        }
        boolean undone = false;
        try {
            release.send(connection, wait, keys, claim.owner());
            undone = true;
        } catch (JedisException e) {
            LOG.log(Level.DEBUG, "release of a grant with too few replicas", e);
        }
        throw new StoreFailure(
                error == null || !Failures.code(error).equals("NOPERM")
                        ? StoreFailure.Kind.TEMPORARY
                        : StoreFailure.Kind.OTHER,
                acknowledged + " of " + settings.replicas() + " replicas acknowledged " + what + " in time, which "
                        + (undone ? "was released" : "is being released")
                        + (error == null ? "" : ": " + error.getMessage()),
                error == null
                        ? "check why the replicas lag or are unavailable, or lower the option replicas"
                        : "allow the user to run WAIT, or remove the option replicas",
                Effect.possibleIf(!undone),
                error);
    }

    /** Throws unless enough replicas acknowledge a mark. The mark stays, and its owner may retry. */
    void requireForMark(TimedConnection connection, Deadline wait) throws StoreFailure {
        try {
            if (acknowledged(connection, wait)) {
                return;
            }
        } catch (JedisDataException e) {
            throw Failures.errorReply(e).orEffect(true);
        }
        throw StoreFailure.temporary(
                "fewer than " + settings.replicas() + " replicas acknowledged the mark in time",
                "check why the replicas lag or are unavailable, or lower the option replicas",
                Effect.POSSIBLE);
    }

    /**
     * Returns how many replicas acknowledged. Waits for half of the remaining time, and leaves the rest for a release.
     */
    private long waitForReplicas(TimedConnection connection, Deadline wait) {
        long millis = Math.max(1, TimeUnit.NANOSECONDS.toMillis(wait.left()) / 2);
        Object response = connection.exchange(
                wait,
                new CommandArguments(Protocol.Command.WAIT)
                        .add(settings.replicas())
                        .add(millis));
        return (Long) response;
    }
}
