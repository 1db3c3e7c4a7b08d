package dev.mortise.lock.tck.internal.scenario;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.spi.Attempt;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.Renewal;
import dev.mortise.lock.tck.Faults;
import dev.mortise.lock.tck.Store;
import dev.mortise.lock.tck.internal.model.Clock;
import dev.mortise.lock.tck.internal.model.Event;
import dev.mortise.lock.tck.internal.model.Event.Op;
import dev.mortise.lock.tck.internal.model.Event.Outcome;
import dev.mortise.lock.tck.internal.model.History;
import dev.mortise.lock.tck.internal.model.LagMeter;
import dev.mortise.lock.tck.internal.model.Resource;
import dev.mortise.lock.tck.internal.model.Rule;
import dev.mortise.lock.tck.internal.scenario.Step.Kind;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Queue;
import java.util.UUID;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Plays a scenario as direct backend calls, including calls with stale and foreign owners and grants. It bypasses the
 * engine, whose own deadline would hide a backend's mistakes.
 */
public final class RawPlayer {
    private final List<LockBackend> clients;
    private final Store store;
    private final Clock clock;
    private final long lease;
    private final @Nullable Faults faults;
    private final @Nullable LagMeter lag;
    private final Scenario scenario;
    private final Stage stage;
    private final Observer observer;
    private final Duration longLease;
    private final Queue<String> similarOwners = new ArrayDeque<>();
    private final String ownerStart = UUID.randomUUID().toString().substring(0, 8);
    private final boolean outlivesClient;
    private final Supplier<Resource> resource;
    private final History history = new History();
    private final AtomicInteger attempts = new AtomicInteger();
    private final Map<String, Resource> resources = new HashMap<>();

    /** The attempts by client and name, oldest first. {@code granted} has each name's grants in response order. */
    private final Map<String, List<ClaimAttempt>> tries = new LinkedHashMap<>();

    private final Map<String, List<ClaimAttempt>> granted = new HashMap<>();
    private final Map<String, Heir> heirs = new HashMap<>();
    private long late;
    /** The cut of the current step. */
    private @Nullable Cut cut;

    private boolean wasCut;
    private volatile @Nullable HoldUp hold;

    /** A period in which the store blocks the requests for one name. */
    private final class HoldUp implements Runnable {
        private final String name;
        private final AutoCloseable held;
        private final long from = clock.now();
        private boolean ended;
        private @Nullable Exception thrown;

        HoldUp(String name, AutoCloseable held) {
            this.name = name;
            this.held = held;
        }

        /** Ends the hold-up, on schedule or early. Later calls have no effect. */
        @Override
        public synchronized void run() {
            if (ended) {
                return;
            }
            ended = true;
            // Read the clock before unblocking, so that no blocked request can have executed by then.
            long until = clock.now();
            try {
                held.close();
            } catch (Exception e) {
                thrown = e;
            }
            history.add(Event.of(-1, -1, name, Op.HOLD_UP, Outcome.DONE, from, until));
        }

        synchronized @Nullable Exception thrown() {
            return thrown;
        }
    }

    /** An attempt, with the latest grant that the backend returned for it. */
    private static final class ClaimAttempt {
        final int number;
        final int client;
        Claim claim;

        @Nullable
        Grant grant;

        boolean released;
        boolean unanswered;
        boolean detached;

        ClaimAttempt(int number, int client, Claim claim) {
            this.number = number;
            this.client = client;
            this.claim = claim;
        }
    }

    private record Heir(ClaimAttempt former, Grant held, ClaimAttempt heir) {}

    /**
     * Creates a player for one scenario.
     *
     * @param prefix the prefix of the lock names, new for each scenario
     * @param faults null if none may be injected, because other scenarios share the network
     * @param lag measures the delay by which a claim may end late; null in virtual time
     */
    public RawPlayer(
            Scenario scenario,
            List<LockBackend> clients,
            Store store,
            Stage stage,
            Clock clock,
            Duration lease,
            String prefix,
            @Nullable Faults faults,
            @Nullable LagMeter lag,
            Supplier<Resource> resource) {
        this.scenario = scenario;
        this.stage = stage;
        int last = scenario.steps().stream().mapToInt(Step::name).max().orElse(0);
        // A Store need not cope with unusual names.
        List<String> names = scenario.find(Kind.NAMES)
                .filter(step -> scenario.find(Kind.EVICT, Kind.HOLD_UP).isEmpty())
                .map(step -> pick(Names.similar(prefix, stage.alone()), step))
                .orElse(IntStream.rangeClosed(0, last)
                        .mapToObj(i -> prefix + (char) ('a' + i))
                        .toList());
        observer = new Observer(clients, stage, clock, history, prefix, names);
        scenario.find(Kind.OWNERS).ifPresent(step -> similarOwners.addAll(pick(Names.OWNERS, step)));
        longLease = scenario.find(Kind.LEASES)
                .map(step -> pick(stage.longLeases(), step))
                .orElse(stage.longLeases().get(0));
        this.resource = resource;
        this.lag = lag;
        this.clients = clients;
        this.store = store;
        this.clock = clock;
        this.lease = lease.toNanos();
        this.faults = faults;
        this.outlivesClient = clients.get(0).guarantees().outlivesClient();
    }

    private static <T> T pick(List<T> all, Step step) {
        return all.get(Math.floorMod(step.amount(), all.size()));
    }

    /** Whether the request that a step {@code cut} or {@code stall} names was sent. */
    public boolean wasCut() {
        return wasCut;
    }

    /** What a step {@code names}, {@code owners} or {@code leases} has selected. */
    public String selection(Kind kind) {
        List<String> texts = kind == Kind.NAMES
                ? observer.names()
                : pick(Names.OWNERS, scenario.find(kind).orElseThrow());
        return kind == Kind.LEASES
                ? "a lease of " + longLease
                : "the " + Step.word(kind) + " "
                        + texts.stream().map(Names::show).toList();
    }

    /** Plays the scenario, then ends its faults and releases its claims. */
    public History play() throws InterruptedException {
        try {
            Step before = null;
            for (Step step : scenario.steps()) {
                if (clock.isVirtual()) {
                    clock.sleepUntil(clock.now() + 1_000); // Give consecutive steps distinct times.
                }
                if (faults != null && before != null && (before.kind() == Kind.CUT || before.kind() == Kind.STALL)) {
                    playCut(before, step, faults);
                } else {
                    play(step);
                }
                if (scenario.find(Kind.WATCH).isPresent() && step.kind() != Kind.LOSE && hold == null) {
                    watch((step.client() + history.events().size()) % clients.size());
                }
                before = step;
            }
        } finally {
            try {
                endHoldUp();
            } finally {
                heal();
                Stream.concat(tries.values().stream(), granted.values().stream())
                        .flatMap(List::stream)
                        .distinct()
                        .forEach(this::cleanUp);
            }
        }
        return history;
    }

    private void watch(int client) {
        for (int name :
                scenario.steps().stream().mapToInt(Step::name).distinct().toArray()) {
            observer.holder(client, observer.names().get(name));
            observer.readMark(client, observer.names().get(name));
        }
        if (stage.alone()) {
            observer.list(client, observer.prefix(), 0);
        }
    }

    private void playCut(Step how, Step step, Faults faults) throws InterruptedException {
        String name = observer.names().get(step.name());
        ClaimAttempt rival = attempt(1, name, longLease);
        Runnable rivalsAdvance = observer.advance(1, name, 0);
        List<Event> rivals = new ArrayList<>();
        BooleanSupplier lost = how.amount() == 0 ? faults.loseReply() : () -> false;
        Cut begun = new Cut(how, faults.clientProxies(), part(100), returned -> {
            switch (step.kind()) {
                case ADVANCE -> rivalsAdvance.run();
                case HOLDER ->
                    returned.completeOnTimeout(true, stage.timeout().toNanos(), TimeUnit.NANOSECONDS)
                            .join();
                case LIST, MARK -> {}
                default -> rivals.add(acquireAfterLease(rival));
            }
        });
        cut = begun;
        try {
            play(step);
        } finally {
            wasCut = begun.settle() || lost.getAsBoolean();
            cut = null;
            heal();
        }
        for (Event event : rivals) {
            tries(1, name).add(rival);
            recordAcquire(rival, event);
        }
    }

    /** Retries until the lease, and a quarantine after it, must have ended. A refusal leaves nothing of the owner. */
    private Event acquireAfterLease(ClaimAttempt rival) {
        long freed =
                clients.get(0).guarantees().freedWithin(Duration.ofNanos(lease)).toNanos();
        long latest = clock.now() + 2 * freed + part(1000);
        LockSupport.parkNanos(part(900));
        while (true) {
            Event event = acquireNow(rival, Op.ACQUIRE);
            if (event.outcome() != Outcome.REFUSED || clock.now() > latest) {
                return event;
            }
            rival.claim = claim(rival.claim.name(), longLease);
            observer.attempts().put(rival.claim.owner(), rival.number);
            LockSupport.parkNanos(part(50));
        }
    }

    private void play(Step step) throws InterruptedException {
        int client = step.client();
        String name = observer.names().get(step.name());
        Duration length = step.kind() == Kind.ACQUIRE_LONG || step.kind() == Kind.ADOPT_LONG
                ? longLease
                : Duration.ofNanos(lease);
        switch (step.kind()) {
            case ACQUIRE, ACQUIRE_LONG -> acquire(attempt(client, name, length));
            case HAND_OFF -> last(tries(client, name), 0).ifPresent(this::handOff);
            case DETACH ->
                last(grants(client, name), 0)
                        .filter(t -> outlivesClient && !t.released)
                        .ifPresent(this::detach);
            case ADVANCE -> observer.advance(client, name, step.amount()).run();
            case MARK -> observer.readMark(client, name);
            case HOLDER -> observer.holder(client, name);
            case LIST -> observer.list(client, name, step.amount());
            case AGAIN ->
                last(tries(client, name), 0)
                        .filter(t -> (t.grant != null || t.unanswered) && !t.released)
                        .ifPresent(this::again);
            case RENEW -> last(grants(client, name), step.amount()).ifPresent(t -> renew(client, List.of(t)));
            case RENEW_ALL -> renewAll(client);
            case RELEASE -> last(tries(client, name), step.amount()).ifPresent(this::release);
            case FOREIGN_RELEASE -> foreignRelease(client, name);
            case FOREIGN_RENEW -> last(granted(name), 0).ifPresent(t -> foreignRenew(client, t));
            case FOREIGN_ADOPT -> last(granted(name), 0).ifPresent(t -> foreignAdopt(client, t.grant));
            case ADOPT, ADOPT_LONG -> last(granted(name), 0).ifPresent(t -> adopt(client, t, t.grant, length));
            case ADOPT_AGAIN -> {
                Heir heir = heirs.get(name);
                if (heir != null && !heir.heir.released && !heir.heir.detached) {
                    adopt(heir);
                }
            }
            case ADOPT_SECOND -> {
                Heir heir = heirs.get(name);
                if (heir != null) {
                    adopt(client, heir.former, heir.held, length);
                }
            }
            case RACE -> race(name);
            case EVICT -> {
                if (store.canEvict()) {
                    endHoldUp();
                    long invoked = clock.now();
                    store.evict(name);
                    history.add(Event.of(-1, -1, name, Op.EVICT, Outcome.DONE, invoked, clock.now()));
                }
            }
            case WAIT -> clock.sleepUntil(clock.now() + part(step.amount()));
            case EDGE -> edge(step.amount());
            case SLOW -> slow(part(step.amount()));
            case HOLD_UP -> holdUp(name, step.amount());
            case LOSE -> {
                if (faults != null) {
                    faults.loseReply();
                }
            }
            case READ -> last(grants(client, name), 0).ifPresent(t -> access(t, Op.READ));
            case WRITE -> last(grants(client, name), 0).ifPresent(t -> access(t, Op.WRITE));
            default -> {}
        }
    }

    private long part(int thousandths) {
        return lease / 1000 * thousandths;
    }

    private List<ClaimAttempt> tries(int client, String name) {
        return tries.computeIfAbsent(client + " " + name, k -> new ArrayList<>());
    }

    private List<ClaimAttempt> grants(int client, String name) {
        return tries(client, name).stream().filter(t -> t.grant != null).toList();
    }

    private List<ClaimAttempt> granted(String name) {
        return granted.computeIfAbsent(name, k -> new ArrayList<>());
    }

    private static Optional<ClaimAttempt> last(List<ClaimAttempt> list, int before) {
        int at = list.size() - 1 - before;
        return at < 0 ? Optional.empty() : Optional.of(list.get(at));
    }

    private static Claim claim(String name, Duration length) {
        return Claim.of(name, Names.newOwner(), length);
    }

    private ClaimAttempt attempt(int client, String name, Duration length) {
        String ending = similarOwners.poll();
        Claim claim = ending == null ? claim(name, length) : Claim.of(name, ownerStart + ending, length);
        ClaimAttempt made = new ClaimAttempt(attempts.getAndIncrement(), client, claim);
        observer.attempts().put(claim.owner(), made.number);
        return made;
    }

    private void acquire(ClaimAttempt made) {
        tries(made.client, made.claim.name()).add(made);
        recordAcquire(made, acquireNow(made, Op.ACQUIRE));
    }

    private Event acquireNow(ClaimAttempt of, Op op) {
        long invoked = clock.now();
        try {
            return answered(of, op, clients.get(of.client).acquire(of.claim, Duration.ZERO), invoked);
        } catch (RuntimeException | InterruptedException e) {
            of.unanswered = true;
            return unknown(of, op, invoked, e);
        }
    }

    private Event answered(ClaimAttempt of, Op op, Attempt attempt, long invoked) {
        Optional<Grant> grant = attempt.grant();
        Event event = event(of, op, grant.isPresent() ? Outcome.DONE : Outcome.REFUSED, invoked, clock.now())
                .value(attempt.rest().map(Duration::toNanos).orElse(-1L));
        grant.ifPresent(got -> of.grant = got);
        return grant.map(got -> granted(event, got)).orElse(event);
    }

    private void handOff(ClaimAttempt of) {
        ClaimAttempt next = attempt(of.client, of.claim.name(), of.claim.lease());
        List<Attempt> passed = new ArrayList<>();
        of.released = true;
        Event release =
                release(of, Op.RELEASE, () -> clients.get(of.client).release(of.claim, next.claim, passed::add));
        history.add(release);
        if (!passed.isEmpty() || release.outcome() == Outcome.UNKNOWN) {
            next.unanswered = passed.isEmpty();
            tries(of.client, of.claim.name()).add(next);
            recordAcquire(
                    next,
                    passed.isEmpty()
                            ? event(next, Op.ACQUIRE, Outcome.UNKNOWN, release.invoked(), release.returned())
                            : answered(next, Op.ACQUIRE, passed.get(0), release.invoked()));
        }
    }

    /** The client never uses a ticket's claim again. The store may restart its lease. */
    private void detach(ClaimAttempt of) {
        Grant before = of.grant;
        renew(of.client, List.of(of));
        Grant renewed = of.grant;
        if (renewed == null || renewed.equals(before)) {
            return;
        }
        long invoked = clock.now();
        try {
            clients.get(of.client).detached(renewed);
            history.add(event(of, Op.DETACH, Outcome.DONE, invoked, clock.now()));
            of.detached = true;
            tries(of.client, of.claim.name()).remove(of);
        } catch (RuntimeException e) {
            history.add(unknown(of, Op.DETACH, invoked, e));
            release(of);
        }
    }

    private void recordAcquire(ClaimAttempt of, Event event) {
        if (event.outcome() == Outcome.DONE) {
            granted(of.claim.name()).add(of);
        }
        history.add(event);
    }

    private void again(ClaimAttempt of) {
        // This may give an heir a new claim, after which repeating its adoption has no defined result.
        heirs.values().removeIf(heir -> heir.heir == of);
        Grant before = of.grant;
        Event event = acquireNow(of, Op.AGAIN);
        history.add(event);
        if (event.outcome() == Outcome.DONE && before == null) {
            granted(of.claim.name()).add(of);
        }
        Grant after = of.grant;
        if (event.outcome() == Outcome.DONE && before != null && after != null && before.token() != after.token()) {
            // A new token means a new claim. It has the same owner, so later steps apply to the new claim.
            ClaimAttempt other = new ClaimAttempt(attempts.getAndIncrement(), of.client, of.claim);
            observer.attempts().put(of.claim.owner(), other.number);
            other.grant = after;
            of.grant = before;
            tries(of.client, of.claim.name()).remove(of);
            tries(of.client, of.claim.name()).add(other);
            granted(of.claim.name()).remove(of);
            granted(of.claim.name()).add(other);
            history.add(event.of(other.number).granted(after.token(), after.since(), event.lease()));
        }
    }

    private void race(String name) throws InterruptedException {
        List<ClaimAttempt> all = new ArrayList<>();
        for (int client = 0; client < clients.size(); client++) {
            ClaimAttempt made = attempt(client, name, Duration.ofNanos(lease));
            all.add(made);
            tries(client, name).add(made);
        }
        List<Event> events = new ArrayList<>();
        if (clock.isVirtual()) {
            all.forEach(t -> events.add(acquireNow(t, Op.ACQUIRE)));
        } else {
            CyclicBarrier start = new CyclicBarrier(all.size());
            Event[] got = new Event[all.size()];
            List<Thread> threads = new ArrayList<>();
            for (int i = 0; i < all.size(); i++) {
                int at = i;
                Thread thread = new Thread(() -> {
                    try {
                        start.await();
                    } catch (Exception e) {
                        history.failed(e.toString());
                    }
                    got[at] = acquireNow(all.get(at), Op.ACQUIRE);
                });
                thread.start();
                threads.add(thread);
            }
            for (Thread thread : threads) {
                thread.join();
            }
            events.addAll(List.of(got));
        }
        for (int i = 0; i < all.size(); i++) {
            recordAcquire(all.get(i), events.get(i));
        }
    }

    private void renewAll(int client) {
        List<ClaimAttempt> latest = new ArrayList<>();
        tries.forEach((key, list) -> {
            List<ClaimAttempt> grants = list.stream()
                    .filter(t -> t.grant != null && t.client == client)
                    .toList();
            last(grants, 0).ifPresent(latest::add);
        });
        if (!latest.isEmpty()) {
            renew(client, latest);
        }
    }

    private void renew(int client, List<ClaimAttempt> all) {
        long invoked = clock.now();
        Map<Claim, Grant> live = new HashMap<>();
        Map<Claim, Grant> ended = new HashMap<>();
        Map<Claim, ClaimAttempt> asked = new LinkedHashMap<>();
        List<Grant> grants = new ArrayList<>();
        for (ClaimAttempt each : all) {
            Grant grant = each.grant;
            if (grant != null) {
                grants.add(grant);
                asked.put(each.claim, each);
            }
        }
        @Nullable Exception thrown = null;
        try {
            Renewal renewal = clients.get(client).renew(grants);
            renewal.live().forEach(grant -> live.put(grant.claim(), grant));
            renewal.ended().forEach(grant -> ended.put(grant.claim(), grant));
        } catch (RuntimeException e) {
            thrown = e;
        }
        long returned = clock.now();
        for (ClaimAttempt each : asked.values()) {
            Grant renewed = live.get(each.claim);
            if (renewed != null) {
                history.add(granted(event(each, Op.RENEW, Outcome.DONE, invoked, returned), renewed)
                        .batch(grants.size()));
                each.grant = renewed;
            } else if (ended.containsKey(each.claim)) {
                history.add(event(each, Op.RENEW, Outcome.REFUSED, invoked, returned)
                        .batch(grants.size()));
            } else if (thrown != null) {
                history.add(unknown(each, Op.RENEW, invoked, thrown).batch(grants.size()));
            } else {
                history.add(event(each, Op.RENEW, Outcome.UNKNOWN, invoked, returned)
                        .batch(grants.size()));
            }
        }
    }

    private void release(ClaimAttempt of) {
        of.released = true;
        history.add(release(of, Op.RELEASE, () -> clients.get(of.client).release(of.claim)));
    }

    private void foreignRelease(int client, String name) {
        Claim claim = claim(name, Duration.ofNanos(lease));
        history.add(release(
                new ClaimAttempt(-1, client, claim),
                Op.FOREIGN_RELEASE,
                () -> clients.get(client).release(claim)));
    }

    private Event release(ClaimAttempt of, Op op, BooleanSupplier call) {
        long invoked = clock.now();
        try {
            // A resent release finds that its first attempt has ended the claim.
            boolean live = call.getAsBoolean() || (cut != null && isFirstRelease(of, invoked));
            return event(of, op, live ? Outcome.DONE : Outcome.REFUSED, invoked, clock.now());
        } catch (RuntimeException e) {
            return unknown(of, op, invoked, e);
        }
    }

    private boolean isFirstRelease(ClaimAttempt of, long now) {
        return of.grant != null && now - of.grant.since() < of.grant.lease().toNanos();
    }

    private void foreignRenew(int client, ClaimAttempt of) {
        Grant grant = of.grant;
        if (grant == null) {
            return;
        }
        // The owner of a refused attempt may be similar to the holder's.
        Claim claim = last(tries(client, grant.name()), 0)
                .filter(refused -> refused.grant == null && !refused.unanswered)
                .map(refused -> refused.claim)
                .orElse(claim(grant.name(), grant.claim().lease()));
        Grant forged = claim.granted(grant.lease(), grant.token(), grant.since());
        ClaimAttempt foreign = new ClaimAttempt(-1, client, forged.claim());
        long invoked = clock.now();
        try {
            Renewal renewal = clients.get(client).renew(List.of(forged));
            Outcome outcome = !renewal.live().isEmpty()
                    ? Outcome.DONE
                    : renewal.ended().isEmpty() ? Outcome.UNKNOWN : Outcome.REFUSED;
            history.add(event(foreign, Op.FOREIGN_RENEW, outcome, invoked, clock.now()));
        } catch (RuntimeException e) {
            history.add(unknown(foreign, Op.FOREIGN_RENEW, invoked, e));
        }
    }

    private void foreignAdopt(int client, @Nullable Grant held) {
        if (held == null || !outlivesClient) {
            return;
        }
        Grant forged = claim(held.name(), held.claim().lease()).granted(held.lease(), held.token(), held.since());
        try {
            if (clients.get(client)
                    .adopt(forged, claim(held.name(), Duration.ofNanos(lease)))
                    .isPresent()) {
                history.broken(
                        new History.Finding(Rule.R7_3, "an adopt with the holder's token but another owner succeeded"));
            }
        } catch (RuntimeException e) {
            history.unanswered(Op.ADOPT, e.toString());
        }
    }

    private void adopt(int client, ClaimAttempt former, @Nullable Grant held, Duration length) {
        if (held == null || !outlivesClient) {
            return;
        }
        adopt(new Heir(former, held, attempt(client, held.name(), length)));
    }

    private void adopt(Heir heir) {
        ClaimAttempt to = heir.heir;
        long invoked = clock.now();
        try {
            Optional<Grant> grant = clients.get(to.client).adopt(heir.held, to.claim);
            Event event = event(to, Op.ADOPT, grant.isPresent() ? Outcome.DONE : Outcome.REFUSED, invoked, clock.now())
                    .after(heir.former.number);
            if (grant.isPresent()) {
                if (to.grant == null) {
                    tries(to.client, to.claim.name()).add(to);
                    granted(to.claim.name()).add(to);
                    heirs.put(to.claim.name(), heir);
                }
                to.grant = grant.get();
                event = granted(event, grant.get());
            }
            history.add(event);
        } catch (RuntimeException e) {
            to.unanswered = true;
            heirs.put(to.claim.name(), heir);
            history.add(unknown(to, Op.ADOPT, invoked, e).after(heir.former.number));
        }
    }

    private void access(ClaimAttempt of, Op op) {
        Grant grant = of.grant;
        if (grant == null) {
            return;
        }
        Resource accessed = resources.computeIfAbsent(of.claim.name(), n -> resource.get());
        long now = clock.now();
        Event asked = event(of, op, Outcome.REFUSED, now, now).late(0).granted(grant.token(), 0, 0);
        Event event = op == Op.READ ? accessed.read(asked) : accessed.write(asked);
        if (event != null) {
            history.add(event);
        }
    }

    /**
     * Sleeps until near the first expiry. A negative offset counts from the end of the lease, and a positive one from
     * the latest end that the store declares.
     */
    private void edge(int thousandths) throws InterruptedException {
        long now = clock.now();
        long soonest = Long.MAX_VALUE;
        for (List<ClaimAttempt> all : granted.values()) {
            soonest = Math.min(soonest, left(all, thousandths > 0, now));
        }
        if (soonest == Long.MAX_VALUE) {
            return;
        }
        long until = now + soonest + part(thousandths);
        clock.sleepUntil(until);
        // Also wait out the machine's lag, because a late expiry is tolerated for that long.
        while (lag != null && thousandths > 0 && clock.now() < until + lag.during(history)) {
            clock.sleepUntil(until + lag.during(history));
        }
    }

    /**
     * Returns the time until the first lease ends, or until its latest declared end if {@code latestEnd} is set.
     * Returns {@link Long#MAX_VALUE} if there is no such lease.
     */
    private long left(List<ClaimAttempt> all, boolean latestEnd, long now) {
        long soonest = Long.MAX_VALUE;
        for (ClaimAttempt each : all) {
            Grant grant = each.grant;
            if (grant != null && !each.released && each.claim.lease().toNanos() == lease) {
                long freed =
                        clients.get(0).guarantees().freedWithin(grant.lease()).toNanos();
                long end = grant.since()
                        + (latestEnd
                                ? freed + Event.margin(freed)
                                : grant.lease().toNanos());
                if (end - now > 0) {
                    soonest = Math.min(soonest, end - now);
                }
            }
        }
        return soonest;
    }

    private void heal() {
        if (faults != null) {
            faults.heal();
            late = 0;
        }
    }

    private void slow(long by) {
        if (faults != null && late != by) {
            faults.delayReplies(Duration.ofNanos(by));
            late = by;
        }
    }

    private void holdUp(String name, int thousandths) {
        endHoldUp();
        if (faults == null) {
            return;
        }
        Optional<AutoCloseable> held;
        try {
            held = faults.holdUp(name);
        } catch (Exception e) {
            throw new IllegalStateException("Faults.holdUp threw", e);
        }
        if (held.isPresent()) {
            HoldUp begun = new HoldUp(name, held.get());
            hold = begun;
            long left = left(granted(name), thousandths > 0, begun.from);
            boolean pastTheEnd = thousandths > 0 && left != Long.MAX_VALUE;
            long until = begun.from + (left == Long.MAX_VALUE ? part(Math.abs(thousandths)) : left + part(thousandths));
            clock.at(until, () -> end(begun, until, pastTheEnd));
        }
    }

    /**
     * Ends a hold-up. One that must outlast a lease is extended by the machine's lag, because a late expiry is
     * tolerated for that long.
     */
    private void end(HoldUp begun, long until, boolean pastTheEnd) {
        long toleratedUntil = lag != null && pastTheEnd ? until + lag.during(history) : until;
        if (clock.now() < toleratedUntil && hold == begun) {
            clock.at(toleratedUntil, () -> end(begun, until, true));
        } else {
            begun.run();
        }
    }

    private void endHoldUp() {
        HoldUp begun = hold;
        hold = null;
        if (begun != null) {
            begun.run();
            Exception thrown = begun.thrown();
            if (thrown != null) {
                throw new IllegalStateException("closing the result of Faults.holdUp threw", thrown);
            }
        }
    }

    private void cleanUp(ClaimAttempt each) {
        try {
            clients.get(each.client).release(each.claim);
        } catch (RuntimeException e) {
            // The claim expires by itself, and its name is not used again.
        }
    }

    private Event event(ClaimAttempt of, Op op, Outcome outcome, long invoked, long returned) {
        return Event.of(of.client, of.number, observer.label(of.claim.name()), op, outcome, invoked, returned)
                .granted(0, 0, of.claim.lease().toNanos())
                .late(late);
    }

    private static Event granted(Event event, Grant grant) {
        return event.granted(grant.token(), grant.since(), grant.lease().toNanos());
    }

    private Event unknown(ClaimAttempt of, Op op, long invoked, Exception thrown) {
        if (!(thrown instanceof LockStoreException)) {
            history.failed(op + " threw " + thrown);
            if (op == Op.RELEASE) {
                history.broken(new History.Finding(Rule.R2_5, "a release threw " + thrown));
            }
        } else {
            history.unanswered(op, thrown.toString());
        }
        // A delayed request can still execute. The rival's own call must not wait for that.
        if (cut != null && of.client != 1) {
            cut.settle();
        }
        return event(of, op, Outcome.UNKNOWN, invoked, clock.now());
    }
}
