package dev.mortise.lock.redis;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.internal.call.Effect;
import dev.mortise.lock.internal.call.StoreFailure;
import dev.mortise.lock.internal.call.UninterruptibleCalls;
import dev.mortise.lock.internal.concurrent.Deadline;
import dev.mortise.lock.redis.internal.connection.Pipelines;
import dev.mortise.lock.redis.internal.connection.Replies;
import dev.mortise.lock.redis.internal.connection.Script;
import dev.mortise.lock.redis.internal.connection.TimedConnection;
import dev.mortise.lock.spi.Claim;
import java.lang.System.Logger;
import java.lang.System.Logger.Level;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import redis.clients.jedis.CommandArguments;

/** Ends claims with {@code release.lua}, which also passes the lock to the next waiter. Thread-safe. */
final class Release {
    private static final Logger LOG = System.getLogger(Release.class.getName());

    /** The longest assumed network delay of a request, in nanoseconds. A released key lasts equally long. */
    private static final long MAX_NETWORK_DELAY_NANOS = TimeUnit.MINUTES.toNanos(10);

    private final AtomicBoolean warnedOfPublishFailure = new AtomicBoolean();

    /**
     * The owners that were queued when one of their acquire requests got no response, each with the time by which that
     * request must have reached the server. Such a request could arrive after the owner's release and take the lock
     * again. The release therefore writes a {@code released} key, which makes the server refuse it.
     */
    private final Map<String, Long> unanswered = new ConcurrentHashMap<>();

    private final Settings settings;
    private final Pipelines pipelines;
    private final Contention contention;

    Release(Settings settings, Pipelines pipelines, Contention contention) {
        this.settings = settings;
        this.pipelines = pipelines;
        this.contention = contention;
    }

    boolean release(Claim claim) {
        StoredLayout keys = settings.keys(claim.name());
        Duration limit = settings.context().callTimeout();
        Object response = UninterruptibleCalls.call(settings.store(), "release " + keys, limit, wait -> {
            Object value = pipelines
                    .run(
                            settings.slot(keys),
                            wait,
                            Script.RELEASE,
                            keys.forGrant(claim.owner()),
                            releaseArguments(keys, claim.owner()))
                    .value();
            if (!(value instanceof Long || value instanceof byte[])) {
                throw new StoreFailure(
                        "invalid response", "check that the address is that of a Redis server", Effect.POSSIBLE);
            }
            return value;
        });
        if (!unanswered.isEmpty()) {
            unanswered.remove(claim.owner());
        }
        return onReply(keys, response);
    }

    /**
     * Releases the claim of an acquire that is being abandoned, without waiting for the engine to do so. Until the
     * engine's release, a holder could hand the lock to this waiter, which no longer wants it. After a close, the
     * engine sends no release at all.
     *
     * @return whether the store acknowledged the release
     */
    boolean tryRelease(Claim claim) {
        try {
            release(claim);
            return true;
        } catch (LockStoreException e) {
            LOG.log(Level.DEBUG, "release of an abandoned acquire failed", e);
            return false;
        }
    }

    /** Returns the script's reply: a number, or an error text. */
    Object send(TimedConnection connection, Deadline wait, StoredLayout keys, String owner) {
        Object result = connection.run(wait, Script.RELEASE, keys.forGrant(owner), releaseArguments(keys, owner));
        return result instanceof byte[] ? result : (Long) result;
    }

    boolean onReply(StoredLayout keys, Object response) {
        if (response instanceof byte[] error) {
            warnOfPublishFailure(Replies.text(error));
            return true;
        }
        long ended = (Long) response;
        contention.recordReleaseResult(keys, ended);
        return ended != 0;
    }

    void recordLostResponse(String owner) {
        long now = System.nanoTime();
        if (unanswered.size() > 64) {
            unanswered.values().removeIf(until -> until - now < 0);
        }
        unanswered.put(owner, now + MAX_NETWORK_DELAY_NANOS);
    }

    /** Builds the release as one command of a pipeline. */
    CommandArguments request(StoredLayout keys, String owner) {
        return Script.RELEASE.run(keys.forGrant(owner), releaseArguments(keys, owner));
    }

    private List<String> releaseArguments(StoredLayout keys, String owner) {
        return !unanswered.isEmpty() && unanswered.containsKey(owner)
                ? List.of(owner, keys.channel(), "late")
                : List.of(owner, keys.channel());
    }

    private void warnOfPublishFailure(String error) {
        if (!warnedOfPublishFailure.getAndSet(true)) {
            LOG.log(
                    Level.WARNING,
                    settings.store() + ": locks are released, but waiters cannot be notified (" + error
                            + "); they poll every few seconds instead. Allow the user to publish to "
                            + settings.prefix() + ":*");
        }
    }
}
