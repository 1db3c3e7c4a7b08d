package dev.mortise.lock.redis;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.internal.Deadline;
import dev.mortise.lock.internal.ServerVersions;
import dev.mortise.lock.internal.StoreFailure;
import dev.mortise.lock.spi.Attempt;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Consistency;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.Guarantees;
import dev.mortise.lock.spi.Holder;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.Renewal;
import dev.mortise.lock.spi.StoreEvent;
import java.lang.System.Logger;
import java.lang.System.Logger.Level;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import redis.clients.jedis.CommandArguments;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.Protocol;
import redis.clients.jedis.exceptions.JedisAskDataException;
import redis.clients.jedis.exceptions.JedisDataException;
import redis.clients.jedis.exceptions.JedisException;
import redis.clients.jedis.exceptions.JedisNoScriptException;
import redis.clients.jedis.exceptions.JedisRedirectionException;

/**
 * Locks in one Redis. A claim is a key with an owner, a token and an end by the server's clock; each step is one script,
 * so that nothing comes in between, and one exchange.
 *
 * <p>Tokens need no counter that lives for ever: a new one is larger than that of the last day's last grant, and not
 * below the server's clock in microseconds.
 *
 * <p>An acquire that arrives after its release, by another connection or late, finds a mark and takes nothing.
 */
final class RedisBackend implements LockBackend, ServerVersions {
    private static final Logger LOG = System.getLogger(RedisBackend.class.getName());

    static final Guarantees GUARANTEES = Guarantees.builder(Consistency.BEST_EFFORT)
            // Not a restart: a server that is killed loses what it had not written yet, by default the last minutes.
            // Not a
            // failover: replicas are behind. Not a clock step: leases end by the wall clock.
            .exclusionSurvives(StoreEvent.RELEASE_AND_EXPIRY, StoreEvent.CLIENT_CRASH, StoreEvent.CONNECTION_LOSS)
            // Whatever is lost, the clock goes on. It takes the loss of the fence and a clock set back by more than
            // that
            // took to see a token again.
            .tokensSurvive(
                    StoreEvent.RELEASE_AND_EXPIRY,
                    StoreEvent.CLIENT_CRASH,
                    StoreEvent.CONNECTION_LOSS,
                    StoreEvent.STORE_RESTART,
                    StoreEvent.RESTART_WITHOUT_DATA,
                    StoreEvent.FAILOVER,
                    StoreEvent.STORE_CLOCK_STEP)
            .leases(Duration.ofMillis(100), Duration.ofDays(365), Duration.ofMillis(1))
            // One millisecond is added by the scripts, and a key ends when its millisecond is over.
            .freedWithin(lease -> lease.plusMillis(50).compareTo(Duration.ofMillis(150)) < 0
                    ? Duration.ofMillis(150)
                    : lease.plusMillis(50))
            .fair(false)
            .outlivesClient(true)
            .build();

    /** How soon to come back where nobody tells of releases. */
    private static final Duration PAUSE = Duration.ofMillis(20);

    /** How soon who found the line full asks again. */
    private static final long NO_PLACE = TimeUnit.MILLISECONDS.toNanos(50);

    /** How long an acquire may be on its way: as long as networks keep things, and the marks of release.lua stay. */
    private static final long ON_ITS_WAY = TimeUnit.MINUTES.toNanos(10);

    /** For so long a client that released a name for which others wait lets them go first: the way of a message and back. */
    private static final long HEAD_START = TimeUnit.MILLISECONDS.toNanos(1);

    /** For so long it is believed that others wait for what they waited for. A release asks anew. */
    private static final long LATELY = TimeUnit.SECONDS.toNanos(3);

    /** How many leases one run of the script renews at most: the server does nothing else meanwhile. */
    private static final int BATCH = 100;

    private final String store;
    private final String prefix;
    private final int replicas;
    private final boolean slotted;
    private final Servers servers;
    private final Subscriber hints;
    private volatile Set<String> versions = Set.of();
    private final BackendContext context;
    private final AtomicBoolean toldOfSilence = new AtomicBoolean();

    /** Until when others go first, by channel. Few, and forgotten. */
    private final Map<String, Long> othersFirst = new ConcurrentHashMap<>();

    /** Until when it is believed that others wait for what they waited for at the last release. Few, and forgotten. */
    private final Map<String, Long> othersLately = new ConcurrentHashMap<>();

    /**
     * Owners who stood in line when a question of theirs remained without an answer, until that must have arrived: they may have
     * the lock, and it would take the lock again after their release.
     */
    private final Map<String, Long> unanswered = new ConcurrentHashMap<>();

    /**
     * @param store as people know it, without secrets
     * @param replicas how many must have a grant before it counts; 0 for none
     * @param slotted whether names are spread over several servers
     */
    RedisBackend(String store, String prefix, int replicas, boolean slotted, Servers servers, BackendContext context) {
        this.store = store;
        this.prefix = prefix;
        this.replicas = replicas;
        this.slotted = slotted;
        this.servers = servers;
        this.context = context;
        hints = new Subscriber(servers, prefix, context.callTimeout().toNanos());
        servers.start(hints);
    }

    /** Looks whether the store can be used at all; closes this if not. */
    RedisBackend probed(Probe probe) {
        boolean fine = false;
        try (Deadline wait = Deadline.uninterruptible(context.callTimeout())) {
            Collection<HostAndPort> all = servers.all(wait);
            // One that hangs leaves the others their share.
            Duration share = all.size() == 1
                    ? context.callTimeout()
                    : context.callTimeout().dividedBy(Math.min(4, all.size() + 1));
            int looked = 0;
            StoreFailure silent = null;
            for (HostAndPort each : all) {
                try {
                    look(probe, each, wait.part(share));
                    looked++;
                } catch (StoreFailure e) {
                    if (!e.isUnavailable()) {
                        throw e;
                    }
                    silent = e;
                    if (all.size() > 1) {
                        LOG.log(
                                Level.WARNING,
                                store + ": " + each + " cannot be reached (" + e.getMessage()
                                        + "); it was not checked, and its names cannot be locked meanwhile");
                    }
                }
            }
            if (looked == 0 && silent != null) {
                throw silent;
            }
            versions = probe.versions();
            fine = true;
            return this;
        } catch (StoreFailure e) {
            throw failed("open", e);
        } catch (InterruptedException e) {
            throw new IllegalStateException(e);
        } finally {
            if (!fine) {
                close();
            }
        }
    }

    private void look(Probe probe, HostAndPort at, Deadline wait) throws StoreFailure, InterruptedException {
        Link link = servers.open(at, wait);
        try {
            probe.look(link, wait);
        } catch (JedisDataException e) {
            throw Failures.answered(e);
        } catch (JedisException e) {
            throw Failures.disconnected(e, false, at.toString());
        } finally {
            servers.giveBack(link);
        }
    }

    @Override
    public Set<String> serverVersions() {
        return versions;
    }

    @Override
    public Guarantees guarantees() {
        return GUARANTEES;
    }

    @Override
    public String toString() {
        return store;
    }

    private int slot(StoredLayout keys) {
        return slotted ? keys.slot() : 0;
    }

    // ---- Acquire -------------------------------------------------------------------------------------------------

    @Override
    public Attempt acquire(Claim claim, Duration patience) throws InterruptedException {
        long lease = leaseMillis(claim);
        StoredLayout keys = StoredLayout.of(prefix, claim.name());
        if (Thread.interrupted()) {
            throw new InterruptedException();
        }
        long end = System.nanoTime() + nanos(patience);
        // Where messages come already, what is released from here on is told to us.
        Subscriber.Place place =
                patience.isZero() || patience.isNegative() ? null : hints.joinIfHeard(keys.channel(), claim.owner());
        boolean inLine = false;
        try {
            letOthersFirst(keys, end);
            while (true) {
                String called = place == null || end - System.nanoTime() <= 0 ? null : hints.asks(place);
                boolean stood = inLine;
                inLine |= called != null;
                // Who cannot be told of anything, or has no more time, leaves the line with this question.
                Object answer = tryOnce(claim, keys, lease, place, called == null && stood ? "" : called, stood, end);
                if (answer instanceof Grant grant) {
                    return Attempt.granted(grant);
                }
                inLine = called != null;
                Duration rest = Duration.ofMillis(Math.abs((Long) answer));
                long left = end - System.nanoTime();
                if (left <= 0) {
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
                    Duration most = context.callTimeout().compareTo(Duration.ofNanos(left)) < 0
                            ? context.callTimeout()
                            : Duration.ofNanos(left);
                    if (!hints.awaitHeard(place, Deadline.after(most))) {
                        requireOpen(keys, claim, inLine);
                        // The caller's own pauses are better than a sleep until the lease ends.
                        if (!inLine) {
                            return Attempt.held(PAUSE, rest);
                        }
                        end = System.nanoTime();
                    }
                    // What was released before the subscription was told to nobody: ask again.
                    continue;
                }
                // A key ends after its last millisecond.
                long comesBack =
                        (Long) answer < 0 ? NO_PLACE : rest.plusMillis(1).toNanos();
                long token = hints.await(place, Deadline.after(Duration.ofNanos(left)), comesBack);
                if (Thread.interrupted()) {
                    throw new InterruptedException();
                }
                requireOpen(keys, claim, inLine);
                if (token > 0) {
                    // Given for the last question, so after that was sent.
                    return Attempt.granted(claim.granted(Duration.ofMillis(lease), token, place.since));
                }
            }
        } catch (InterruptedException e) {
            boolean unused = !inLine || leaves(claim);
            throw e;
        } finally {
            if (place != null) {
                hints.leave(place);
            }
        }
    }

    /**
     * Out of the line, or with what he has been given there. Whoever called releases, too, but perhaps not before a release gives
     * him the lock, and never after a close.
     *
     * @return whether nothing is left of him
     */
    private boolean leaves(Claim claim) {
        try {
            boolean unused = release(claim);
            return true;
        } catch (LockStoreException e) {
            LOG.log(Level.DEBUG, "release of an acquire that nobody waits for any more", e);
            return false;
        }
    }

    /**
     * This client hears of its own release before anybody else does, and would get the lock again and again while the others
     * are still on their way. Without patience nobody waits.
     */
    private void letOthersFirst(StoredLayout keys, long end) throws InterruptedException {
        Long until = othersFirst.isEmpty() ? null : othersFirst.remove(keys.channel());
        if (until != null) {
            long left = Math.min(until, end) - System.nanoTime();
            if (left > 0) {
                TimeUnit.NANOSECONDS.sleep(left);
            }
        }
    }

    /** For tests. */
    boolean letsOthersFirst(String name) {
        return othersFirst.containsKey(StoredLayout.of(prefix, name).channel());
    }

    /**
     * @param ended what a release said
     */
    private void noteWhoWaits(StoredLayout keys, long ended) {
        boolean others = ended < 0 || (ended > 1 && ended - 1 > (hints.hears(keys.channel()) ? 1 : 0));
        if (others) {
            long now = System.nanoTime();
            if (ended > 0) {
                if (othersFirst.size() > 64) {
                    othersFirst.values().removeIf(until -> until - now < 0);
                }
                othersFirst.put(keys.channel(), now + HEAD_START);
            }
            if (othersLately.size() > 64) {
                othersLately.values().removeIf(until -> until - now < 0);
            }
            othersLately.put(keys.channel(), now + LATELY);
        } else if (!othersLately.isEmpty()) {
            othersLately.remove(keys.channel());
        }
    }

    /** Whether other clients waited for it lately, as far as this one was told by its own releases. */
    private boolean othersWait(StoredLayout keys) {
        Long until = othersLately.isEmpty() ? null : othersLately.get(keys.channel());
        return until != null && until - System.nanoTime() > 0;
    }

    private void requireOpen(StoredLayout keys, Claim claim, boolean inLine) {
        if (hints.isClosed()) {
            boolean left = !inLine || leaves(claim);
            throw new LockStoreException(
                    store, "acquire " + keys + ": this client of the store was closed", "open another", !left, null);
        }
    }

    /**
     * A grant, or the milliseconds that are left of somebody else's; below zero if there was no place in line.
     *
     * @param place of who waits; else null
     * @param wants what he is to be called in line; empty to leave it; or null
     * @param inLine whether he stands there already
     * @param end of his patience, by {@link System#nanoTime}
     */
    private Object tryOnce(
            Claim claim,
            StoredLayout keys,
            long lease,
            Subscriber.@Nullable Place place,
            @Nullable String wants,
            boolean inLine,
            long end)
            throws InterruptedException {
        String tried = "acquire " + keys;
        long callTimeout = context.callTimeout().toNanos();
        try {
            return servers.call(
                    Servers.Lane.ACQUIRES,
                    slot(keys),
                    // The last of several questions has no more time than a single one would have had.
                    Deadline.after(Duration.ofNanos(
                            Math.max(1, Math.min(callTimeout, end - System.nanoTime() + callTimeout)))),
                    (link, wait) -> {
                        long since = context.nanoTime();
                        if (place != null) {
                            place.since = since;
                        }
                        Object answer = link.run(
                                wait,
                                Script.ACQUIRE,
                                acquireKeys(keys, claim.owner()),
                                acquireWords(claim.owner(), lease, wants));
                        if (answer instanceof Long rest) {
                            if (Thread.interrupted()) {
                                throw new InterruptedException();
                            }
                            return rest;
                        }
                        Grant grant = claim.granted(Duration.ofMillis(lease), token(answer, tried), since);
                        if (Thread.interrupted()) {
                            giveBack(link, wait, keys, claim);
                            throw new InterruptedException();
                        }
                        requireReplicas(link, wait, keys, claim, "the lock");
                        return grant;
                    });
        } catch (StoreFailure e) {
            if (inLine && e.mayHaveTakenEffect()) {
                noteUnanswered(claim.owner());
            }
            if (Thread.interrupted()) {
                // A virtual thread's sockets are closed by it. The caller releases.
                InterruptedException interrupted = new InterruptedException();
                interrupted.initCause(e);
                throw interrupted;
            }
            throw failed(tried, e.orEffect(inLine));
        }
    }

    private void noteUnanswered(String owner) {
        long now = System.nanoTime();
        if (unanswered.size() > 64) {
            unanswered.values().removeIf(until -> until - now < 0);
        }
        unanswered.put(owner, now + ON_ITS_WAY);
    }

    /** Over the connection of the acquire. If that fails it is the caller's: it releases after every exception. */
    private void giveBack(Link link, Deadline wait, StoredLayout keys, Claim claim) {
        try {
            Object unused = released(link, wait, keys, claim.owner());
        } catch (JedisException e) {
            LOG.log(Level.DEBUG, "release of an acquire that nobody waits for any more", e);
        }
    }

    private void requireReplicas(Link link, Deadline wait, StoredLayout keys, Claim claim, String what)
            throws StoreFailure {
        if (replicas == 0) {
            return;
        }
        long acknowledged = 0;
        JedisDataException error = null;
        try {
            acknowledged = waitForReplicas(link, wait);
            if (acknowledged >= replicas) {
                return;
            }
        } catch (JedisDataException e) {
            error = e; // Not of the grant: that has been made.
        }
        boolean undone = false;
        try {
            Object unused = released(link, wait, keys, claim.owner());
            undone = true;
        } catch (JedisException e) {
            LOG.log(Level.DEBUG, "release of a grant with too few replicas", e);
        }
        throw new StoreFailure(
                acknowledged + " of " + replicas + " replicas acknowledged " + what + " in time, which "
                        + (undone ? "was given back" : "is being given back")
                        + (error == null ? "" : ": " + error.getMessage()),
                error == null
                        ? "see why the replicas lag or are gone, or ask for fewer (replicas)"
                        : "let the user WAIT, or do not ask for replicas",
                !undone,
                error);
    }

    /** Half of the time that is left is for giving back. */
    private long waitForReplicas(Link link, Deadline wait) {
        long millis = Math.max(1, TimeUnit.NANOSECONDS.toMillis(wait.left()) / 2);
        Object answer = link.exchange(
                wait, new CommandArguments(Protocol.Command.WAIT).add(replicas).add(millis));
        return (Long) answer;
    }

    private static long token(Object answer, String tried) throws StoreFailure {
        if (answer instanceof byte[] text) {
            return Long.parseLong(text(text));
        }
        String what = answer instanceof List<?> list && !list.isEmpty() ? text(list.get(0)) : "";
        throw switch (what) {
            case "released" -> StoreFailure.alreadyReleased();
            case "format" -> otherFormat(text(((List<?>) answer).get(1)));
            default -> new StoreFailure("an answer without sense to " + tried, "see what answers there", true, null);
        };
    }

    private static StoreFailure otherFormat(String value) {
        String shown = Claim.printable(value.length() > 20 ? value.substring(0, 20) + "..." : value);
        return new StoreFailure(
                "what is stored for this name is not of format 1, the only one that this client knows: " + shown,
                "let all users of this store have the same version of Mortise, or choose another prefix",
                false,
                null);
    }

    private static String text(Object bytes) {
        return bytes instanceof byte[] b ? new String(b, StandardCharsets.UTF_8) : String.valueOf(bytes);
    }

    // ---- Renew ---------------------------------------------------------------------------------------------------

    /** One pipelined exchange a server, in parallel. */
    @Override
    public Renewal renew(Collection<Grant> grants) {
        String tried = "renew " + grants.size() + (grants.size() == 1 ? " lease" : " leases");
        try (Deadline wait = Deadline.uninterruptible(context.callTimeout())) {
            Map<HostAndPort, List<Asked>> groups = new LinkedHashMap<>();
            StoreFailure failure = null;
            for (Grant grant : grants) {
                StoredLayout keys = StoredLayout.of(prefix, grant.name());
                int slot = slot(keys);
                try {
                    groups.computeIfAbsent(servers.locate(slot, wait), at -> new ArrayList<>())
                            .add(new Asked(grant, keys, slot));
                } catch (StoreFailure e) {
                    failure = e;
                }
            }
            Answers answers = new Answers();
            if (groups.size() == 1) {
                renew(groups.values().iterator().next(), wait, answers);
            } else {
                renewInParallel(groups.values(), wait, answers);
            }
            return answers.result(failure, grants.size());
        } catch (StoreFailure e) {
            throw failed(tried, e);
        } catch (InterruptedException e) {
            throw new IllegalStateException(e);
        }
    }

    /** When most have answered, those that have not by some time later are left unknown: the others must not wait. */
    private void renewInParallel(Collection<List<Asked>> groups, Deadline wait, Answers answers)
            throws StoreFailure, InterruptedException {
        CountDownLatch left = new CountDownLatch(groups.size());
        for (List<Asked> group : groups) {
            servers.aside(() -> {
                try (Deadline own = Deadline.uninterruptible(Duration.ofNanos(Math.max(1, wait.left())))) {
                    renew(group, own, answers);
                } catch (StoreFailure e) {
                    answers.failed(e);
                } catch (InterruptedException e) {
                    throw new IllegalStateException(e);
                } finally {
                    left.countDown();
                }
            });
        }
        long most = wait.left() - context.callTimeout().toNanos() / 4;
        while (left.getCount() > 0 && wait.left() > 0 && !servers.isClosed()) {
            if (left.getCount() < groups.size() && most > 0) {
                // At least one server is well, and so are its answers.
                boolean unused = wait.part(context.callTimeout().dividedBy(4)).await(left::await, servers::isClosed);
                return;
            }
            wait.pause(TimeUnit.MILLISECONDS.toNanos(1));
        }
    }

    private record Asked(Grant grant, StoredLayout keys, int slot) {}

    /** What the servers said, in whatever order they said it. For any thread. */
    private static final class Answers {
        private final List<Grant> live = new ArrayList<>();
        private final List<Grant> ended = new ArrayList<>();
        private @Nullable StoreFailure failure;

        synchronized void live(Grant grant) {
            live.add(grant);
        }

        synchronized void ended(Grant grant) {
            ended.add(grant);
        }

        synchronized void failed(StoreFailure trouble) {
            failure = trouble;
        }

        /**
         * What is known.
         *
         * @throws StoreFailure if nothing is known of any
         */
        synchronized Renewal result(@Nullable StoreFailure other, int asked) throws StoreFailure {
            if (live.isEmpty() && ended.isEmpty() && asked > 0) {
                StoreFailure why = failure == null ? other : failure;
                throw why != null
                        ? why
                        : new StoreFailure("no answer in time", "check that the servers answer", true, null);
            }
            return Renewal.of(live, ended);
        }
    }

    /** These are at one server; or some are elsewhere by now, where it says so. */
    private void renew(List<Asked> group, Deadline wait, Answers answers) throws StoreFailure, InterruptedException {
        Elsewhere elsewhere = new Elsewhere();
        renew(group, null, wait, answers, elsewhere);
        if (elsewhere.isNone()) {
            return;
        }
        // Those that were answered must not wait for long.
        Deadline some = wait.part(context.callTimeout().dividedBy(4));
        for (List<Asked> moved : elsewhere.moved.values()) {
            follow(moved, null, some, answers);
        }
        for (Map.Entry<HostAndPort, List<Asked>> asked : elsewhere.asked.entrySet()) {
            follow(asked.getValue(), asked.getKey(), some, answers);
        }
    }

    /** Once; who is sent on again is left unknown, and asked for with the next renewal. */
    private void follow(List<Asked> group, @Nullable HostAndPort first, Deadline wait, Answers answers)
            throws InterruptedException {
        try {
            renew(group, first, wait, answers, new Elsewhere());
        } catch (StoreFailure e) {
            answers.failed(e);
        }
    }

    /** What is, or is on its way, elsewhere. */
    private static final class Elsewhere {
        final Map<HostAndPort, List<Asked>> moved = new LinkedHashMap<>();
        final Map<HostAndPort, List<Asked>> asked = new LinkedHashMap<>();

        boolean isNone() {
            return moved.isEmpty() && asked.isEmpty();
        }

        /** False if the error says nothing of that. */
        boolean note(List<Asked> batch, JedisDataException error) {
            if (!(error instanceof JedisRedirectionException to)) {
                return false;
            }
            (error instanceof JedisAskDataException ? asked : moved)
                    .computeIfAbsent(to.getTargetNode(), at -> new ArrayList<>())
                    .addAll(batch);
            return true;
        }
    }

    private void renew(
            List<Asked> group, @Nullable HostAndPort first, Deadline wait, Answers answers, Elsewhere elsewhere)
            throws StoreFailure, InterruptedException {
        List<List<Asked>> batches = batches(group);
        servers.call(Servers.Lane.RENEWALS, group.get(0).slot(), first, wait, (link, limit) -> {
            long since = context.nanoTime();
            List<Object> all = renewed(link, limit, batches);
            boolean durable = replicas == 0 || waitForReplicas(link, limit) >= replicas;
            JedisDataException error = null;
            boolean answered = false;
            for (int i = 0; i < batches.size(); i++) {
                if (all.get(i) instanceof List<?> leases) {
                    answered = true;
                    note(batches.get(i), leases, since, durable, answers);
                } else if (all.get(i) instanceof JedisDataException e) {
                    servers.learn(batches.get(i).get(0).slot(), link, e);
                    // A single one goes where it is told by itself.
                    if (!slotted || batches.size() == 1 || !elsewhere.note(batches.get(i), e)) {
                        error = e;
                    }
                }
            }
            if (!answered && error != null && elsewhere.isNone()) {
                throw error;
            }
            return true;
        });
    }

    private static void note(List<Asked> batch, List<?> leases, long since, boolean durable, Answers answers) {
        for (int i = 0; i < batch.size(); i++) {
            Grant grant = batch.get(i).grant();
            long lease = (Long) leases.get(i);
            if (lease == 0) {
                answers.ended(grant);
            } else if (lease > 0 && durable) {
                answers.live(grant.renewed(Duration.ofMillis(lease), since));
            }
        }
    }

    /** All keys of one run must be in one slot; where there are no slots, some dozens share a run. */
    private List<List<Asked>> batches(List<Asked> group) {
        Map<Integer, List<Asked>> bySlot = new LinkedHashMap<>();
        group.forEach(asked ->
                bySlot.computeIfAbsent(asked.slot(), slot -> new ArrayList<>()).add(asked));
        List<List<Asked>> batches = new ArrayList<>();
        for (List<Asked> some : bySlot.values()) {
            for (int from = 0; from < some.size(); from += BATCH) {
                batches.add(some.subList(from, Math.min(some.size(), from + BATCH)));
            }
        }
        return batches;
    }

    /** One exchange; a second one with the text of the script for the runs before which the server did not have it. */
    private static List<Object> renewed(Link link, Deadline wait, List<List<Asked>> batches) {
        List<Object> answers = new ArrayList<>(link.exchange(
                wait, batches.stream().map(batch -> renewal(batch, false)).toList()));
        List<Integer> again = new ArrayList<>();
        for (int i = 0; i < answers.size(); i++) {
            if (answers.get(i) instanceof JedisNoScriptException) {
                again.add(i);
            }
        }
        if (!again.isEmpty()) {
            List<Object> more = link.exchange(
                    wait,
                    again.stream()
                            .map(i -> renewal(batches.get(i), i.equals(again.get(0))))
                            .toList());
            for (int i = 0; i < again.size(); i++) {
                answers.set(again.get(i), more.get(i));
            }
        }
        return answers;
    }

    private static CommandArguments renewal(List<Asked> batch, boolean byText) {
        List<String> keys = new ArrayList<>();
        List<String> arguments = new ArrayList<>();
        for (Asked asked : batch) {
            keys.add(asked.keys().lock());
            arguments.add(asked.grant().owner());
            arguments.add(String.valueOf(asked.grant().token()));
        }
        return byText ? Script.RENEW.runByText(keys, arguments) : Script.RENEW.run(keys, arguments);
    }

    // ---- Release, adopt, holder ----------------------------------------------------------------------------------

    @Override
    public boolean release(Claim claim) {
        StoredLayout keys = StoredLayout.of(prefix, claim.name());
        Object answer =
                uninterrupted("release " + keys, keys, (link, wait) -> released(link, wait, keys, claim.owner()));
        if (!unanswered.isEmpty()) {
            unanswered.remove(claim.owner());
        }
        return noted(keys, answer);
    }

    /**
     * Both in one packet and over one connection, so that the acquire comes right behind the release. Not where others wait:
     * it would come before any of them has heard of the release. Nor where a grant needs more than one answer.
     */
    @Override
    public boolean release(Claim claim, Claim next, Consumer<Attempt> passed) {
        StoredLayout keys = StoredLayout.of(prefix, claim.name());
        if (replicas > 0 || othersWait(keys) || next.lease().compareTo(GUARANTEES.longestLease()) > 0) {
            return release(claim);
        }
        long lease = leaseMillis(next);
        AtomicBoolean once = new AtomicBoolean();
        return noted(keys, uninterrupted("release " + keys, keys, (link, wait) -> {
            if (once.getAndSet(true)) {
                return released(link, wait, keys, claim.owner());
            }
            long since = context.nanoTime();
            List<Object> both = link.exchange(
                    wait,
                    List.of(
                            Script.RELEASE.run(releaseKeys(keys, claim.owner()), releaseWords(keys, claim.owner())),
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
                passed.accept(
                        Attempt.granted(next.granted(Duration.ofMillis(lease), Long.parseLong(text(token)), since)));
            } else if (both.get(1) instanceof JedisDataException e
                    && Failures.answered(e).mayHaveTakenEffect()) {
                Object unused = released(link, wait, keys, next.owner());
            } // Else nothing was granted; he asks himself, and is told why.
            Object answer = both.get(0);
            if (answer instanceof JedisNoScriptException) {
                return released(link, wait, keys, claim.owner());
            }
            if (answer instanceof JedisDataException e) {
                throw e;
            }
            return answer;
        }));
    }

    private boolean noted(StoredLayout keys, Object answer) {
        if (answer instanceof byte[] error) {
            tellOfSilence(text(error));
            return true;
        }
        long ended = (Long) answer;
        noteWhoWaits(keys, ended);
        return ended != 0;
    }

    /**
     * Redis writes first to whom it had something to say last. Where others wait it has to answer us something before, so that
     * who is given the lock hears of it before we do, and before we ask for the next.
     *
     * @return a number, or text: what the script says
     */
    private Object released(Link link, Deadline wait, StoredLayout keys, String owner) {
        List<String> names = releaseKeys(keys, owner);
        List<String> words = releaseWords(keys, owner);
        Object told = null;
        if (othersWait(keys)) {
            CommandArguments something = new CommandArguments(Protocol.Command.TIME);
            told = link.exchange(wait, List.of(something, Script.RELEASE.run(names, words)))
                    .get(1);
        }
        if (told == null || told instanceof JedisNoScriptException) {
            told = link.run(wait, Script.RELEASE, names, words);
        }
        if (told instanceof JedisDataException e) {
            throw e;
        }
        return told instanceof byte[] ? told : (Long) told;
    }

    private static List<String> releaseKeys(StoredLayout keys, String owner) {
        return List.of(keys.lock(), keys.released(owner), keys.fence());
    }

    private List<String> releaseWords(StoredLayout keys, String owner) {
        return !unanswered.isEmpty() && unanswered.containsKey(owner)
                ? List.of(owner, keys.channel(), "late")
                : List.of(owner, keys.channel());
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
            if (replicas == 0 && !slotted) {
                // Else a release cannot wait for replicas, or does not know who listens at another server.
                words.add("given");
            }
        }
        return words;
    }

    private void tellOfSilence(String error) {
        if (!toldOfSilence.getAndSet(true)) {
            LOG.log(
                    Level.WARNING,
                    store + ": locks are released, but waiters cannot be told of it (" + error
                            + "); they ask again when the lease would have ended. Let the user publish to "
                            + prefix + ":*");
        }
    }

    @Override
    public Optional<Grant> adopt(Grant held, Claim heir) {
        if (!held.name().equals(heir.name())) {
            throw new IllegalArgumentException("heir must be of the same name: " + heir + ", not " + held.claim());
        }
        long lease = leaseMillis(heir);
        StoredLayout keys = StoredLayout.of(prefix, heir.name());
        String tried = "adopt " + keys;
        return uninterrupted(tried, keys, (link, wait) -> {
            long since = context.nanoTime();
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
                    && text(list.get(0)).equals("none")) {
                return Optional.<Grant>empty();
            }
            Grant grant = heir.granted(Duration.ofMillis(lease), token(answer, tried), since);
            requireReplicas(link, wait, keys, heir, "the hand-over");
            return Optional.of(grant);
        });
    }

    @Override
    public Optional<Holder> holder(String name) {
        StoredLayout keys = StoredLayout.of(prefix, Claim.requireName(name));
        return uninterrupted("look at " + keys, keys, (link, wait) -> {
            List<?> answer = (List<?>) link.run(wait, Script.HOLDER, List.of(keys.lock()), List.of());
            if (answer.size() == 2) {
                throw otherFormat(text(answer.get(1)));
            }
            return answer.isEmpty()
                    ? Optional.<Holder>empty()
                    : Optional.of(Holder.of(
                            text(answer.get(0)),
                            Long.parseLong(text(answer.get(1))),
                            Duration.ofMillis(Math.max(0, (Long) answer.get(2)))));
        });
    }

    /** An interrupt neither shortens nor fails it; the thread finds itself interrupted afterwards. */
    private <T> T uninterrupted(String tried, StoredLayout keys, Servers.Exchange<T> exchange) {
        try (Deadline wait = Deadline.uninterruptible(context.callTimeout())) {
            return servers.call(Servers.Lane.OTHERS, slot(keys), wait, exchange);
        } catch (StoreFailure e) {
            throw failed(tried, e);
        } catch (InterruptedException e) {
            throw new IllegalStateException(e);
        }
    }

    @Override
    public void close() {
        // Who stands in line could be given a lock that nobody takes.
        hints.close(context.callTimeout().dividedBy(4));
        servers.close();
    }

    // ---- All -----------------------------------------------------------------------------------------------------

    /** The lease in whole milliseconds, rounded up and raised to the shortest. */
    private static long leaseMillis(Claim claim) {
        if (claim.lease().compareTo(GUARANTEES.longestLease()) > 0) {
            throw new IllegalArgumentException(
                    "lease must be at most " + GUARANTEES.longestLease() + ": " + claim.lease());
        }
        long millis = claim.lease().plusNanos(999_999).toMillis();
        return Math.max(millis, GUARANTEES.shortestLease().toMillis());
    }

    /** At most a hundred years. */
    private static long nanos(Duration length) {
        Duration most = Duration.ofDays(36_500);
        return (length.compareTo(most) < 0 ? length : most).toNanos();
    }

    private LockStoreException failed(String tried, StoreFailure trouble) {
        return trouble.toException(store, tried);
    }
}
