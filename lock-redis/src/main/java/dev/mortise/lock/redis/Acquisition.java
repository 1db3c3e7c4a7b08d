package dev.mortise.lock.redis;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.internal.Deadline;
import dev.mortise.lock.internal.StoreFailure;
import dev.mortise.lock.spi.Attempt;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import redis.clients.jedis.exceptions.JedisDataException;
import redis.clients.jedis.exceptions.JedisNoScriptException;

/** The three ways to obtain a grant: acquire, release and acquire in one round trip, and adopt. Thread-safe. */
final class Acquisition {
    /** How soon to come back where nobody tells of releases. */
    private static final Duration PAUSE = Duration.ofMillis(20);

    /** How soon who found the line full asks again. */
    private static final long NO_PLACE = TimeUnit.MILLISECONDS.toNanos(50);

    private final Settings settings;
    private final Connections connections;
    private final Subscriber hints;
    private final Contention contention;
    private final Release release;
    private final Replicas replication;

    Acquisition(
            Settings settings,
            Connections connections,
            Subscriber hints,
            Contention contention,
            Release release,
            Replicas replication) {
        this.settings = settings;
        this.connections = connections;
        this.hints = hints;
        this.contention = contention;
        this.release = release;
        this.replication = replication;
    }

    /** The grant, or else the holder's remaining milliseconds (negative if the queue was full); and the send time. */
    private record Reply(@Nullable Grant grant, long rest, long sent) {}

    Attempt acquire(Claim claim, Duration patience) throws InterruptedException {
        long lease = Settings.leaseMillis(claim);
        StoredLayout keys = settings.keys(claim.name());
        if (Thread.interrupted()) {
            throw new InterruptedException();
        }
        Deadline end = Deadline.after(patience);
        // Where messages come already, what is released from here on is told to us.
        Subscriber.Place place =
                patience.isZero() || patience.isNegative() ? null : hints.joinIfHeard(keys.channel(), claim.owner());
        boolean inLine = false;
        try {
            contention.letOthersFirst(keys, end);
            while (true) {
                String called = place == null || end.isOver() ? null : hints.asks(place);
                boolean stood = inLine;
                inLine |= called != null;
                // Who cannot be told of anything, or has no more time, leaves the line with this question.
                Reply reply = tryOnce(claim, keys, lease, called == null && stood ? "" : called, stood, end);
                Grant grant = reply.grant();
                if (grant != null) {
                    return Attempt.granted(grant);
                }
                inLine = called != null;
                Duration rest = Duration.ofMillis(Math.abs(reply.rest()));
                if (end.isOver()) {
                    if (inLine) {
                        continue;
                    }
                    return Attempt.held(PAUSE, rest);
                }
                if (place == null) {
                    place = hints.join(keys.channel(), claim.owner());
                }
                // Heard now, but perhaps not yet at this question: another waiter's subscription may have come since.
                if (called == null || !hints.isHeard(place)) {
                    if (!hints.awaitHeard(place, end.part(settings.context().callTimeout()))) {
                        requireOpen(keys, claim, inLine);
                        // The caller's own pauses are better than a sleep until the lease ends.
                        if (!inLine) {
                            return Attempt.held(PAUSE, rest);
                        }
                        end = Deadline.after(0);
                    }
                    // What was released before the subscription was told to nobody: ask again.
                    continue;
                }
                // A key ends after its last millisecond.
                long comesBack =
                        reply.rest() < 0 ? NO_PLACE : rest.plusMillis(1).toNanos();
                long token = hints.await(place, end, comesBack);
                if (Thread.interrupted()) {
                    throw new InterruptedException();
                }
                requireOpen(keys, claim, inLine);
                if (token > 0) {
                    // Given for the last question, so after that was sent.
                    return Attempt.granted(claim.granted(Duration.ofMillis(lease), token, reply.sent()));
                }
            }
        } catch (InterruptedException e) {
            boolean unused = !inLine || release.tryRelease(claim);
            throw e;
        } finally {
            if (place != null) {
                hints.leave(place);
            }
        }
    }

    private void requireOpen(StoredLayout keys, Claim claim, boolean inLine) {
        if (hints.isClosed()) {
            boolean left = !inLine || release.tryRelease(claim);
            throw new LockStoreException(
                    settings.store(),
                    "acquire " + keys + ": this client of the store was closed",
                    "open another",
                    !left,
                    null);
        }
    }

    /**
     * Sends one acquire request.
     *
     * @param wants the waiter's id in the queue; empty to leave the queue; null to stay out of it
     * @param inLine whether the waiter is already queued
     */
    private Reply tryOnce(
            Claim claim, StoredLayout keys, long lease, @Nullable String wants, boolean inLine, Deadline end)
            throws InterruptedException {
        String tried = "acquire " + keys;
        long callTimeout = settings.context().callTimeout().toNanos();
        try {
            return connections.call(
                    Connections.Lane.ACQUIRES,
                    settings.slot(keys),
                    // The last of several questions has no more time than a single one would have had.
                    end.plus(callTimeout).part(callTimeout),
                    (link, wait) -> {
                        long since = settings.context().nanoTime();

                        Object answer = link.run(
                                wait,
                                Script.ACQUIRE,
                                acquireKeys(keys, claim.owner()),
                                acquireWords(claim.owner(), lease, wants));
                        if (answer instanceof Long rest) {
                            if (Thread.interrupted()) {
                                throw new InterruptedException();
                            }
                            return new Reply(null, rest, since);
                        }
                        Grant grant = claim.granted(Duration.ofMillis(lease), Replies.token(answer, tried), since);
                        if (Thread.interrupted()) {
                            release.giveBack(link, wait, keys, claim);
                            throw new InterruptedException();
                        }
                        replication.require(link, wait, keys, claim, "the lock");
                        return new Reply(grant, 0, since);
                    });
        } catch (StoreFailure e) {
            if (inLine && e.mayHaveTakenEffect()) {
                release.noteUnanswered(claim.owner());
            }
            if (Thread.interrupted()) {
                // A virtual thread's sockets are closed by it. The caller releases.
                InterruptedException interrupted = new InterruptedException();
                interrupted.initCause(e);
                throw interrupted;
            }
            throw e.orEffect(inLine).toException(settings.store(), tried);
        }
    }

    /**
     * Both in one packet and over one connection, so that the acquire comes right behind the release. Not where others wait:
     * it would come before any of them has heard of the release. Nor where a grant needs more than one answer.
     */
    boolean releaseAndAcquire(Claim claim, Claim next, Consumer<Attempt> passed) {
        StoredLayout keys = settings.keys(claim.name());
        if (settings.replicas() > 0
                || contention.othersWait(keys)
                || next.lease().compareTo(Settings.LONGEST_LEASE) > 0) {
            return release.release(claim);
        }
        long lease = Settings.leaseMillis(next);
        AtomicBoolean once = new AtomicBoolean();
        return release.onReply(
                keys, connections.callUninterruptibly(settings, "release " + keys, keys, (link, wait) -> {
                    if (once.getAndSet(true)) {
                        return release.send(link, wait, keys, claim.owner());
                    }
                    long since = settings.context().nanoTime();
                    List<Object> both = link.exchange(
                            wait,
                            List.of(
                                    release.request(keys, claim.owner()),
                                    Script.ACQUIRE.run(
                                            acquireKeys(keys, next.owner()), acquireWords(next.owner(), lease, null))));
                    // First what may have been granted: whatever the other answer is, that is not to be lost track of.
                    if (both.get(1) instanceof Long && both.get(0) instanceof Long given && given < 0) {
                        // Others wait, and he is to stand in line with them; he asks himself.
                        return given;
                    }
                    if (both.get(1) instanceof Long rest) {
                        passed.accept(Attempt.held(PAUSE, Duration.ofMillis(rest)));
                    } else if (both.get(1) instanceof byte[] token) {
                        passed.accept(Attempt.granted(
                                next.granted(Duration.ofMillis(lease), Long.parseLong(Replies.text(token)), since)));
                    } else if (both.get(1) instanceof JedisDataException e
                            && Failures.answered(e).mayHaveTakenEffect()) {
                        Object unused = release.send(link, wait, keys, next.owner());
                    } // Else nothing was granted; he asks himself, and is told why.
                    Object answer = both.get(0);
                    if (answer instanceof JedisNoScriptException) {
                        return release.send(link, wait, keys, claim.owner());
                    }
                    if (answer instanceof JedisDataException e) {
                        throw e;
                    }
                    return answer;
                }));
    }

    Optional<Grant> adopt(Grant held, Claim heir) {
        if (!held.name().equals(heir.name())) {
            throw new IllegalArgumentException("heir must be of the same name: " + heir + ", not " + held.claim());
        }
        long lease = Settings.leaseMillis(heir);
        StoredLayout keys = settings.keys(heir.name());
        String tried = "adopt " + keys;
        return connections.callUninterruptibly(settings, tried, keys, (link, wait) -> {
            long since = settings.context().nanoTime();
            Object answer = link.run(
                    wait,
                    Script.ADOPT,
                    List.of(keys.lock(), keys.fence(), keys.released(heir.owner())),
                    List.of(
                            held.owner(),
                            String.valueOf(held.token()),
                            heir.owner(),
                            String.valueOf(lease),
                            keys.channel()));
            if (answer instanceof List<?> list
                    && list.size() == 1
                    && Replies.text(list.get(0)).equals("none")) {
                return Optional.<Grant>empty();
            }
            Grant grant = heir.granted(Duration.ofMillis(lease), Replies.token(answer, tried), since);
            replication.require(link, wait, keys, heir, "the hand-over");
            return Optional.of(grant);
        });
    }

    private static List<String> acquireKeys(StoredLayout keys, String owner) {
        return List.of(keys.lock(), keys.fence(), keys.released(owner));
    }

    /**
     * @param wants as in {@link #tryOnce}
     */
    private List<String> acquireWords(String owner, long lease, @Nullable String wants) {
        List<String> words = new ArrayList<>(5);
        words.add(owner);
        words.add(String.valueOf(lease));
        words.add(String.valueOf(lease + 1));
        if (wants != null) {
            words.add(wants);
            if (settings.replicas() == 0 && !settings.slotted()) {
                // Else a release cannot wait for replicas, or does not know who listens at another server.
                words.add("given");
            }
        }
        return words;
    }
}
