package dev.mortise.lock.redlock.internal.protocol;

import dev.mortise.lock.internal.call.Effect;
import dev.mortise.lock.internal.call.StoreFailure;
import dev.mortise.lock.redlock.internal.protocol.Node.Admission;
import dev.mortise.lock.redlock.internal.protocol.Node.Answer;
import dev.mortise.lock.redlock.internal.protocol.Node.Kept;
import dev.mortise.lock.redlock.internal.protocol.Node.Proposal;
import dev.mortise.lock.redlock.internal.protocol.Node.Renewed;
import dev.mortise.lock.redlock.internal.protocol.Node.RequestFailure;
import dev.mortise.lock.redlock.internal.protocol.Node.Roster;
import dev.mortise.lock.redlock.internal.protocol.Node.ServerState;
import dev.mortise.lock.redlock.internal.protocol.Node.Terms;
import dev.mortise.lock.redlock.internal.protocol.Node.Vote;
import dev.mortise.lock.redlock.internal.protocol.RenewalBatch.State;
import dev.mortise.lock.redlock.internal.protocol.SimulatedScenario.Kind;
import dev.mortise.lock.redlock.internal.protocol.SimulatedScenario.Step;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.HashMap;
import java.util.HashSet;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.PriorityQueue;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * Runs a scenario deterministically, in virtual time and on one thread. The clients are the real {@link Protocol}, the
 * servers are {@link ModelServer}s, and this class simulates the network and the clocks. After the last step it checks
 * that the lock still works, and then checks the history.
 */
final class Simulation {
    /** The properties that the simulation checks. */
    enum Property {
        /** No token is granted twice. */
        F1,
        /** An acquire that starts after a grant has returned gets a larger token. */
        F2,
        /** Tokens grow in the order of holding. */
        F3,
        /** A resource guarded by tokens loses no update. */
        F5,
        /** Two holders that rely on their leases never overlap. */
        S1,
        /** A renewal is confirmed only if a majority kept the claim of that owner with that token. */
        S6,
        /** A refused attempt or a release leaves no key behind, unless a message was lost or delayed. */
        G1,
        /** When the faults have ended, a free lock is granted. */
        L1,
        /** Only a rival for the same name causes a refusal. */
        L2,
        /** The protocol throws no unexpected exception. */
        D0
    }

    record Finding(Property property, String what) {}

    static final Terms TERMS = new Terms(400, 1000);

    /** The servers' clocks start at this arbitrary time, in microseconds since 1970. */
    private static final long BEGIN = 1_795_000_000_000_000L;

    private static final long MILLI = 1000;
    private static final long FENCES_LIVE = 1500;
    private static final long LOST_AFTER_MICROS = 250 * MILLI;
    private static final double[] SERVER_SPEEDS = {1.0, 1.002, 0.998, 1.001, 0.999, 1.0};
    private static final double[] CLIENT_SPEEDS = {1.0, 1.001, 0.999};

    private record Event(long at, long number, Runnable run) {}

    final SimulatedScenario scenario;
    private final Mutant mutant;
    private final List<String> trace;
    private final int n;
    private final int majority;
    private final PriorityQueue<Event> events =
            new PriorityQueue<>((a, b) -> a.at != b.at ? Long.compare(a.at, b.at) : Long.compare(a.number, b.number));
    private final ModelServer[] servers;
    private final long[] serverAhead;
    private final long[] downUntil;
    private final Object[] snapshots;
    private final Client[] clients = new Client[SimulatedScenario.CLIENTS];
    private final List<Claim> claims = new ArrayList<>();
    private final List<Long> totalLosses = new ArrayList<>();
    private final List<Long> majorityLosses = new ArrayList<>();
    private final Set<String> faulted = new HashSet<>();

    /** For each name, when each owner's proposal last reached a server. A key in the way counts as one. */
    private final Map<String, Map<String, Long>> contenders = Map.of("x", new HashMap<>(), "y", new HashMap<>());

    private final IdentityHashMap<List<Kept>, int[]> reallyKept = new IdentityHashMap<>();

    /** The virtual time, in microseconds. */
    private long now;

    private long numbers;
    private int runs;
    private int calls;
    private int owners;
    private boolean allStateLost;
    private boolean clocksJumped;
    private boolean repaired;
    private boolean rolledBack;

    /** The servers of the last {@link Kind#BUSY} step. */
    private int overtaken;

    private long resourceToken;
    private long resourceValue;
    private long resourceWrites;

    final List<Finding> findings = new ArrayList<>();

    /**
     * Violations that the protocol does not promise to prevent: after a server's clock step, an operator's
     * initialisation, or the loss of all servers' state.
     */
    final List<Finding> excused = new ArrayList<>();

    int grants;

    /** A grant, and the time until which its holder relies on it. */
    private static final class Claim {
        private int client;
        private int name;
        private String owner;
        private long token;
        private long leaseMillis;
        private long requested;
        private long responded;
        private long until;
        private long untilTicker;
        private long ended = -1;
        private final List<Long> renewed = new ArrayList<>(2);

        long end() {
            return ended < 0 ? until : Math.min(ended, until);
        }
    }

    private final class Client {
        private final int id;
        private int process;
        private Protocol protocol;
        private long skew;
        private long pausedUntil;
        private int slowRequests;
        private long slowRequest;
        private int slowReplies;
        private long slowReply;
        private int lostRequests;
        private int lostReplies;
        private int doubled;
        private long doubledAfter;
        private boolean writing;
        private boolean moved;
        private final Claim[] holds = new Claim[2];
        private final Acquisition[] attempts = new Acquisition[2];
        private final String[] attemptOwners = new String[2];

        /** For each name, the claim of an attempt with an unknown outcome that has not been released yet. */
        private final Claim[] unknown = new Claim[2];

        // Only mutants use the following fields.
        private long settlesFrom = -1;
        private final Map<String, Integer> counts = new HashMap<>();
        private final IdentityHashMap<List<Kept>, int[]> renewals = new IdentityHashMap<>();

        Client(int id) {
            this.id = id;
            begin();
        }

        void begin() {
            int its = process;
            List<Node> nodes = new ArrayList<>();
            for (int i = 0; i < n; i++) {
                nodes.add(new Remote(this, moved && i == n - 1 ? n : i));
            }
            protocol = new Protocol(
                    nodes,
                    configured(this),
                    false,
                    this::ticker,
                    this::wall,
                    (nanos, work) -> {
                        long wait = nanos;
                        if (nanos == TERMS.attemptMillis() * 1_000_000 + Quorum.margin(400)) {
                            if (mutant == Mutant.M36_JOIN_WITHOUT_WAIT) {
                                wait = 0;
                            } else if (mutant == Mutant.M43_WAIT_FROM_AN_OLDER_MARK) {
                                settlesFrom = settlesFrom < 0 ? ticker() : settlesFrom;
                                wait = settlesFrom + nanos - ticker();
                            }
                        }
                        double micros = Math.max(0, wait) / 1000.0;
                        boolean[] off = new boolean[1];
                        at(now + (long) Math.ceil(micros / CLIENT_SPEEDS[id]), () -> {
                            if (!off[0]) {
                                on(this, its, work);
                            }
                        });
                        return () -> off[0] = true;
                    },
                    scenario.timeout() * 1_000_000L,
                    line -> {
                        log(() -> "c" + id + " says: " + line);
                        if (line.startsWith("internal error")) {
                            found(Property.D0, line);
                        }
                    });
        }

        long ticker() {
            return (long) (now * CLIENT_SPEEDS[id] * 1000);
        }

        /**
         * Returns the wall clock in microseconds. It ticks in whole milliseconds, so that clients sometimes propose the
         * same token.
         */
        long wall() {
            return BEGIN + now / MILLI * MILLI + skew * MILLI;
        }

        /** Returns the virtual time at which the client's ticker has this reading. */
        long when(long ticker) {
            return (long) (ticker / CLIENT_SPEEDS[id] / 1000);
        }

        boolean runs() {
            return now >= pausedUntil;
        }
    }

    private boolean otherTerms(Client c) {
        return c.id == 0 && (mutant == Mutant.M27_NO_ATTEMPT_CAP || mutant == Mutant.M32_TERMS_NOT_CHECKED);
    }

    private Terms configured(Client c) {
        return otherTerms(c) ? new Terms(100_000, TERMS.longestMillis()) : TERMS;
    }

    Simulation(SimulatedScenario scenario, Mutant mutant, boolean traced) {
        this.scenario = scenario;
        this.mutant = mutant;
        this.trace = traced ? new ArrayList<>() : null;
        this.n = scenario.servers();
        this.majority = n / 2 + 1;
        this.servers = new ModelServer[n + 1]; // The last server is the spare.
        this.serverAhead = new long[n + 1];
        this.downUntil = new long[n + 1];
        this.snapshots = new Object[n];
        String addresses = IntStream.range(0, n).mapToObj(i -> "n" + i).collect(Collectors.joining(","));
        for (int i = 0; i <= n; i++) {
            int server = i;
            servers[i] = new ModelServer(
                    nextRun(),
                    () -> BEGIN + (long) (now * SERVER_SPEEDS[server]) + serverAhead[server],
                    FENCES_LIVE,
                    mutant);
            if (!scenario.fresh() && i < n) {
                servers[i].join(
                        servers[i].state("0", "").lossId(), TERMS, 1, Admission.AT_ONCE, new Roster(1, addresses));
            }
        }
        if (scenario.fresh()) {
            totalLosses.add(0L);
            allStateLost = true;
        }
        for (int i = 0; i < clients.length; i++) {
            clients[i] = new Client(i);
        }
    }

    /** Runs the scenario, and returns the simulation with its findings. */
    static Simulation run(SimulatedScenario scenario, Mutant mutant) {
        Simulation simulation = new Simulation(scenario, mutant, false);
        simulation.run();
        return simulation;
    }

    static List<String> traceOf(SimulatedScenario scenario, Mutant mutant) {
        Simulation simulation = new Simulation(scenario, mutant, true);
        simulation.run();
        simulation.findings.forEach(f -> simulation.trace.add(f.toString()));
        return simulation.trace;
    }

    Set<Property> properties() {
        Set<Property> all = EnumSet.noneOf(Property.class);
        findings.forEach(f -> all.add(f.property));
        return all;
    }

    /** The smallest scenario found that still violates the property. */
    static SimulatedScenario shrink(SimulatedScenario scenario, Mutant mutant, Property property) {
        SimulatedScenario best = scenario;
        boolean again = true;
        while (again) {
            again = false;
            for (SimulatedScenario smaller : best.smaller()) {
                if (run(smaller, mutant).properties().contains(property)) {
                    best = smaller;
                    again = true;
                    break;
                }
            }
        }
        return best;
    }

    private void found(Property property, String what) {
        findings.add(new Finding(property, what));
    }

    private void log(Supplier<String> line) {
        if (trace != null) {
            trace.add(String.format(Locale.ROOT, "%9.3f %s", now / 1000.0, line.get()));
        }
    }

    private String nextRun() {
        return "run" + runs++;
    }

    private static String nameOf(int name) {
        return name == 0 ? "x" : "y";
    }

    // Time

    private void at(long time, Runnable run) {
        events.add(new Event(time, numbers++, run));
    }

    private void drain(long until) {
        while (!events.isEmpty() && events.peek().at <= until) {
            Event event = events.poll();
            now = Math.max(now, event.at);
            event.run.run();
        }
        now = Math.max(now, until);
    }

    /** Runs the work on a client. Defers it while the client is paused, and drops it if that process has crashed. */
    private void on(Client c, int process, Runnable run) {
        if (c.process != process) {
            return;
        }
        if (c.runs()) {
            run.run();
        } else {
            at(c.pausedUntil, () -> on(c, process, run));
        }
    }

    // Network

    private <T> CompletableFuture<T> send(
            Client c, int node, List<String> owners, Supplier<String> what, Function<ModelServer, T> call) {
        CompletableFuture<T> future = new CompletableFuture<>();
        int process = c.process;
        int bit = 1 << node;
        long base = (1 + (c.id * 7 + node * 3) % 5) * MILLI;
        long there = base;
        long back = base;
        if ((c.slowRequests & bit) != 0) {
            c.slowRequests &= ~bit;
            there += c.slowRequest * MILLI;
            faulted.addAll(owners);
        }
        if ((c.slowReplies & bit) != 0) {
            c.slowReplies &= ~bit;
            back += c.slowReply * MILLI;
            faulted.addAll(owners);
        }
        boolean lostReply = (c.lostReplies & bit) != 0;
        if (lostReply) {
            c.lostReplies &= ~bit;
            faulted.addAll(owners);
        }
        if ((c.doubled & bit) != 0) {
            c.doubled &= ~bit;
            faulted.addAll(owners);
            deliver(
                    c,
                    process,
                    node,
                    owners,
                    () -> what.get() + ", a second time",
                    call,
                    future,
                    there + c.doubledAfter * MILLI,
                    back,
                    false);
        }
        if ((c.lostRequests & bit) != 0) {
            c.lostRequests &= ~bit;
            faulted.addAll(owners);
            lost(c, process, future);
        } else {
            deliver(c, process, node, owners, what, call, future, there, back, lostReply);
        }
        return future;
    }

    private void fault(String owner) {
        if (owner != null) {
            faulted.add(owner);
        }
    }

    private <T> void lost(Client c, int process, CompletableFuture<T> future) {
        if (!scenario.silent()) {
            at(
                    now + LOST_AFTER_MICROS,
                    () -> on(
                            c,
                            process,
                            () -> future.completeExceptionally(new RequestFailure("lost", Effect.POSSIBLE))));
        }
    }

    private <T> void deliver(
            Client c,
            int process,
            int node,
            List<String> owners,
            Supplier<String> what,
            Function<ModelServer, T> call,
            CompletableFuture<T> future,
            long there,
            long back,
            boolean lostReply) {
        at(now + there, () -> {
            if (now < downUntil[node]) {
                faulted.addAll(owners);
                if (!scenario.silent()) {
                    at(
                            now + back,
                            () -> on(
                                    c,
                                    process,
                                    () -> future.completeExceptionally(new RequestFailure("refused", Effect.NONE))));
                }
                return;
            }
            T answer = call.apply(servers[node]);
            log(() -> "n" + node + ": " + what.get() + " -> " + answer);
            if (lostReply) {
                lost(c, process, future);
            } else {
                at(now + back, () -> on(c, process, () -> future.complete(answer)));
            }
        });
    }

    /**
     * A server as a client's protocol sees it, through the simulated network. It also implements most client mutants.
     */
    private final class Remote implements Node {
        private final Client c;
        private final int node;

        Remote(Client c, int node) {
            this.c = c;
            this.node = node;
        }

        private String call() {
            return "call" + calls++;
        }

        private Vote agreed(Proposal p) {
            return new Vote(Answer.OK, p.token(), 0, "", 1);
        }

        /** A client next to the server takes and releases another name with a slightly larger token. */
        private void overtake(ModelServer server, long token, long aheadMicros) {
            if (server.votes()) {
                server.propose("near", new Proposal("z", "near", token + 1, 400, false, aheadMicros, TERMS));
                server.release("z", "near", Long.MAX_VALUE);
            }
        }

        private ServerState invented() {
            return new ServerState(null, 0, BEGIN + now, 0, 1, TERMS, 1, true, false, -1, 0);
        }

        @Override
        public String name() {
            return "n" + node;
        }

        @Override
        public CompletableFuture<Vote> propose(Proposal p) {
            String call = call();
            if (mutant == Mutant.M01_TOKENS_COUNTED_TOGETHER && p.again() && c.counts.containsKey(p.owner() + node)) {
                return CompletableFuture.completedFuture(agreed(p));
            }
            long token = mutant == Mutant.M40_CLOCK_PROPOSED_AGAIN && p.aheadMicros() > TokenSource.AHEAD_MICROS
                    ? Math.max(p.token(), c.wall())
                    : p.token();
            Terms terms = mutant == Mutant.M27_NO_ATTEMPT_CAP ? TERMS : p.terms();
            Proposal sent =
                    new Proposal(p.name(), p.owner(), token, p.leaseMillis(), p.again(), p.aheadMicros(), terms);
            CompletableFuture<Vote> vote = send(
                    c,
                    node,
                    List.of(p.owner()),
                    () -> "propose " + p.name() + " " + p.owner() + " " + (p.token() - BEGIN)
                            + (p.again() ? " again" : ""),
                    server -> {
                        if (p.again() ? overtaken != 0 : (overtaken >> node & 1) != 0) {
                            overtake(server, sent.token(), sent.aheadMicros());
                        }
                        Vote its = server.propose(call, sent);
                        contenders.get(p.name()).put(its.answer() == Answer.HELD ? Tally.holder(its) : p.owner(), now);
                        return its;
                    });
            String proposed = p.owner() + " " + p.token();
            return switch (mutant) {
                case M01_TOKENS_COUNTED_TOGETHER ->
                    vote.thenApply(v -> {
                        if (v.answer() == Answer.OK) {
                            c.counts.put(p.owner() + node, 1);
                        }
                        return v;
                    });
                case M10_HALF_IS_ENOUGH ->
                    vote.thenApply(v -> {
                        if (v.answer() == Answer.OK) {
                            c.counts.merge(proposed, 1, Integer::sum);
                            return v;
                        }
                        return c.counts.getOrDefault(proposed, 0) >= majority - 1 ? agreed(p) : v;
                    });
                case M37_REFUSALS_TEACH_NOTHING ->
                    vote.thenApply(v -> v.answer() == Answer.OK || v.answer() == Answer.MINE
                            ? v
                            : new Vote(v.answer(), 0, v.restMillis(), v.detail(), v.generation()));
                case M38_MARKS_FORGOTTEN ->
                    vote.thenCompose(v -> v.answer() == Answer.NO_MEMORY
                            ? CompletableFuture.failedFuture(new RequestFailure("has lost its lock state", Effect.NONE))
                            : CompletableFuture.completedFuture(v));
                default -> vote;
            };
        }

        @Override
        public CompletableFuture<Renewed> renew(List<Kept> kept) {
            String call = call();
            int[] really = reallyKept.computeIfAbsent(kept, x -> new int[kept.size()]);
            boolean[] counted = new boolean[1];
            CompletableFuture<Renewed> renewed = send(
                    c, node, List.of(), () -> "renew " + kept.get(0).owner() + " (" + kept.size() + ")", server -> {
                        if (!counted[0] && server.hasState()) {
                            counted[0] = true;
                            for (int i = 0; i < really.length; i++) {
                                Kept each = kept.get(i);
                                really[i] += server.has(each.name(), each.owner(), each.token()) ? 1 : 0;
                            }
                        }
                        return server.renew(call, kept);
                    });
            if (mutant == Mutant.M22_RENEW_HALF_IS_ENOUGH) {
                int[] yes = c.renewals.computeIfAbsent(kept, x -> new int[kept.size()]);
                return renewed.thenApply(r -> {
                    List<Boolean> live = new ArrayList<>();
                    for (int i = 0; i < yes.length; i++) {
                        boolean its = r.lossId() == null && r.live().get(i);
                        live.add(its || yes[i] >= majority - 1);
                        yes[i] += its ? 1 : 0;
                    }
                    return new Renewed(null, live, 1, 0);
                });
            }
            return renewed;
        }

        @Override
        public CompletableFuture<Renewed> regain(List<Kept> kept, TokenSource.Choice ballot, boolean create) {
            String call = call();
            return send(
                    c,
                    node,
                    kept.stream().map(Kept::owner).toList(),
                    () -> (create ? "regain " : "confirm ") + kept.get(0).owner() + " " + (ballot.token() - BEGIN),
                    server -> {
                        if (overtaken != 0) {
                            overtake(server, ballot.token(), ballot.aheadMicros());
                        }
                        return server.regain(call, kept, ballot, create);
                    });
        }

        @Override
        public CompletableFuture<Boolean> release(String name, String owner, long upTo) {
            if (mutant == Mutant.M23_NOTHING_GIVEN_BACK && owner.equals(c.attemptOwners[name.equals("x") ? 0 : 1])) {
                return CompletableFuture.completedFuture(false);
            }
            return send(
                    c,
                    node,
                    List.of(owner),
                    () -> "release " + name + " " + owner,
                    server -> server.release(name, owner, upTo));
        }

        @Override
        public CompletableFuture<ServerState> state(String addresses) {
            String call = call();
            CompletableFuture<ServerState> state =
                    send(c, node, List.of(), () -> "memory", server -> server.state(call, addresses));
            if (otherTerms(c)) {
                return state.thenApply(m -> new ServerState(
                        m.lossId(),
                        m.lostAtMicros(),
                        m.nowMicros(),
                        m.high(),
                        m.readyAtMicros(),
                        m.lost() ? null : configured(c),
                        m.generation(),
                        m.listed(),
                        m.changed(),
                        m.movedFrom(),
                        m.recordedSize()));
            }
            if (mutant == Mutant.M06_JOIN_READS_TOO_FEW) {
                CompletableFuture<ServerState> few =
                        state.handle((m, failure) -> m == null || m.lost() ? invented() : m);
                int process = c.process;
                at(now + 100 * MILLI, () -> on(c, process, () -> few.complete(invented())));
                return few;
            }
            return state;
        }

        @Override
        public CompletableFuture<Boolean> join(
                String lossId, Terms terms, long floor, Admission admission, Roster roster) {
            boolean begins = floor > BEGIN + TokenSource.AHEAD_MICROS / 2;
            long its = mutant == Mutant.M24_INIT_WITHOUT_FLOOR && begins ? 1 : floor;
            Admission when = mutant == Mutant.M25_JOIN_VOTES_AT_ONCE && admission != Admission.NOT_YET
                    ? Admission.AT_ONCE
                    : admission;
            return send(
                    c,
                    node,
                    List.of(),
                    () -> "join " + lossId + " floor " + (its - BEGIN) + " " + when,
                    server -> server.join(lossId, otherTerms(c) ? TERMS : terms, its, when, roster));
        }

        @Override
        public CompletableFuture<Boolean> enrol(long readyAtMicros, Roster roster) {
            return send(c, node, List.of(), () -> "enrol " + roster, server -> server.enrol(readyAtMicros, roster));
        }

        @Override
        public CompletableFuture<List<Roster>> lists() {
            throw new UnsupportedOperationException("MembershipSearchTest covers retirement");
        }

        @Override
        public CompletableFuture<Seen> look(String name) {
            return send(c, node, List.of(), () -> "look", server -> new Seen(server.look(name), server.votes()));
        }

        @Override
        public CompletableFuture<Marked> advance(String name, String owner, long from, long to) {
            throw new UnsupportedOperationException("marks are not simulated");
        }

        @Override
        public CompletableFuture<Page> scan(String prefix, String cursor) {
            throw new UnsupportedOperationException("listing is not simulated");
        }
    }

    // Clients

    private void acquire(Client c, int name, long leaseMillis) {
        if (c.attempts[name] != null || c.holds[name] != null) {
            return;
        }
        giveBack(c, name, c.unknown[name]);
        String owner = mutant == Mutant.M09_OWNER_USED_AGAIN ? "o" + c.id : "o" + c.id + "." + owners++;
        attempt(c, name, leaseMillis, owner, false);
    }

    private void attempt(Client c, int name, long leaseMillis, String owner, boolean again) {
        long requested = now;
        log(() -> "c" + c.id + ": acquire " + nameOf(name) + " " + owner);
        c.attemptOwners[name] = owner;
        Acquisition attempt = c.protocol.acquire(nameOf(name), owner, leaseMillis, 60_000_000_000L);
        c.attempts[name] = attempt;
        attempt.outcome().whenComplete((outcome, failure) -> {
            c.attempts[name] = null;
            c.attemptOwners[name] = null;
            if (outcome instanceof Outcome.Granted granted) {
                Claim claim = new Claim();
                claim.client = c.id;
                claim.name = name;
                claim.owner = owner;
                claim.token = granted.token();
                claim.leaseMillis = leaseMillis;
                claim.requested = requested;
                claim.responded = now;
                long since = mutant == Mutant.M07_DEADLINE_FROM_REPLY ? c.ticker() : granted.since();
                setDeadline(c, claim, since);
                claims.add(claim);
                c.holds[name] = claim;
                grants++;
                log(() -> "c" + c.id + ": GRANTED " + nameOf(name) + " " + owner + " " + (claim.token - BEGIN)
                        + " until " + claim.until / 1000.0);
            } else {
                log(() -> "c" + c.id + ": not granted " + owner + ": " + (outcome == null ? failure : outcome));
                if (outcome instanceof Outcome.Held
                        && contenders.get(nameOf(name)).entrySet().stream()
                                .allMatch(last -> last.getKey().equals(owner) || last.getValue() < requested)) {
                    found(Property.L2, owner + " was refused without a rival");
                }
                if (failure instanceof StoreFailure unavailable && unavailable.mayHaveTakenEffect()) {
                    Claim claim = new Claim();
                    claim.owner = owner;
                    claim.leaseMillis = leaseMillis;
                    c.unknown[name] = claim;
                    if (!scenario.silent()) {
                        int process = c.process;
                        at(now + 20 * MILLI, () -> on(c, process, () -> giveBack(c, name, claim)));
                    }
                } else {
                    checkNoKeyRemains(name, owner, again);
                }
            }
        });
        if (attempt.outcome().isDone()) {
            c.attempts[name] = null;
        }
    }

    /** Sets the claim's deadline, and ends the hold when that passes. */
    private void setDeadline(Client c, Claim claim, long since) {
        claim.untilTicker = since + claim.leaseMillis * 1_000_000 - Quorum.margin(claim.leaseMillis);
        claim.until = c.when(claim.untilTicker);
        int process = c.process;
        long until = claim.until;
        at(
                until,
                () -> on(c, process, () -> {
                    if (claim.until == until && c.holds[claim.name] == claim) {
                        c.holds[claim.name] = null;
                    }
                }));
    }

    private void giveBack(Client c, int name, Claim claim) {
        if (claim != null && c.unknown[name] == claim) {
            c.unknown[name] = null;
            log(() -> "c" + c.id + ": release unknown " + claim.owner);
            c.protocol.release(nameOf(name), claim.owner);
            checkNoKeyRemains(name, claim.owner, false);
        }
    }

    private void checkNoKeyRemains(int name, String owner, boolean again) {
        at(now + 60 * MILLI, () -> {
            for (int i = 0; i < n; i++) {
                if (!again && !rolledBack && !faulted.contains(owner) && servers[i].has(nameOf(name), owner, 0)) {
                    found(Property.G1, "n" + i + " still has " + owner + ", which was refused or released");
                }
            }
        });
    }

    private void again(Client c, int name) {
        Claim unknown = c.unknown[name];
        if (unknown != null && c.attempts[name] == null) {
            c.unknown[name] = null;
            attempt(c, name, unknown.leaseMillis, unknown.owner, true);
            return;
        }
        Claim claim = c.holds[name];
        if (claim == null || now >= claim.until || c.attempts[name] != null) {
            return;
        }
        claim.ended = now;
        c.holds[name] = null;
        attempt(c, name, claim.leaseMillis, claim.owner, true);
    }

    private void release(Client c, int name) {
        giveBack(c, name, c.unknown[name]);
        Claim claim = c.holds[name];
        if (claim == null) {
            return;
        }
        claim.ended = now;
        c.holds[name] = null;
        log(() -> "c" + c.id + ": release " + claim.owner);
        c.protocol.release(nameOf(name), claim.owner);
        checkNoKeyRemains(name, claim.owner, false);
    }

    private void renew(Client c) {
        List<Claim> renewed = new ArrayList<>();
        List<Kept> kept = new ArrayList<>();
        for (Claim claim : c.holds) {
            if (claim != null && now < claim.until) {
                renewed.add(claim);
                kept.add(new Kept(nameOf(claim.name), claim.owner, claim.token, claim.leaseMillis));
            }
        }
        if (kept.isEmpty()) {
            return;
        }
        long sent = now;
        log(() -> "c" + c.id + ": renew " + kept.size());
        long[] deadlines =
                renewed.stream().mapToLong(claim -> claim.untilTicker).toArray();
        c.protocol.renew(kept, deadlines).whenComplete((renewal, failure) -> {
            for (int i = 0; renewal != null && i < kept.size(); i++) {
                Claim claim = renewed.get(i);
                State state = renewal.states().get(i);
                log(() -> "c" + c.id + ": " + claim.owner + " is " + state);
                if (claim.ended >= 0 || now >= claim.until) {
                    continue;
                }
                if (state == State.ENDED) {
                    claim.ended = now;
                    c.holds[claim.name] = null;
                } else if (state == State.LIVE) {
                    int really = reallyKept.get(kept)[i];
                    if (really < majority) {
                        found(Property.S6, "confirmed " + claim.owner + ", kept by " + really + " servers");
                    }
                    claim.renewed.add(sent);
                    long since = mutant == Mutant.M16_RENEWED_FROM_REPLY ? c.ticker() : renewal.since();
                    if (c.when(since + claim.leaseMillis * 1_000_000) > claim.until) {
                        setDeadline(c, claim, since);
                    }
                }
            }
        });
    }

    private void write(Client c, long after) {
        Claim claim = c.holds[0];
        if (claim == null || now >= claim.until || c.writing) {
            return;
        }
        boolean fenced = mutant != Mutant.R01_RESOURCE_IGNORES_TOKENS;
        if (fenced && claim.token < resourceToken) {
            return;
        }
        resourceToken = Math.max(resourceToken, claim.token);
        c.writing = true;
        int process = c.process;
        long read = resourceValue;
        at(now + MILLI + after * MILLI, () -> {
            if (c.process == process) {
                c.writing = false;
            }
            if (fenced && claim.token < resourceToken) {
                return;
            }
            if (resourceValue != read && totalLosses.stream().noneMatch(t -> t > 0)) {
                found(Property.F5, "an update is lost to the one with token " + (claim.token - BEGIN));
            }
            resourceToken = Math.max(resourceToken, claim.token);
            resourceValue = ++resourceWrites;
        });
    }

    // Steps

    void run() {
        for (Step step : scenario.steps()) {
            if (step.kind() != Kind.WAIT) {
                log(() -> "-- " + step);
            }
            step(step);
            drain(now);
            totalLoss();
        }
        drain(now + 3000 * MILLI);
        // With two address lists in use, only an operator knows which servers should vote.
        if (!scenario.has(Set.of(Kind.MOVE))) {
            checkLiveness();
        }
        judge();
    }

    private void totalLoss() {
        long withState =
                Stream.of(servers).limit(n).filter(ModelServer::hasState).count();
        if (withState < n - majority + 1) {
            majorityLosses.add(now);
        }
        boolean allLost = withState == 0;
        if (allLost && !allStateLost) {
            totalLosses.add(now);
        }
        allStateLost = allLost;
    }

    private void step(Step step) {
        Client c = clients[step.c()];
        int node = step.a() % n;
        boolean runs = c.runs();
        long t = step.t();
        switch (step.kind()) {
            case ACQ -> {
                if (runs) {
                    acquire(c, step.a(), t);
                }
            }
            case AGAIN -> {
                if (runs) {
                    again(c, step.a());
                }
            }
            case ABANDON -> {
                if (runs && c.attempts[step.a()] != null) {
                    c.attempts[step.a()].abandon();
                }
            }
            case REL -> {
                if (runs) {
                    release(c, step.a());
                }
            }
            case RENEW -> {
                if (runs) {
                    renew(c);
                }
            }
            case WAIT -> drain(now + t * MILLI);
            case EDGE -> {
                long first = Long.MAX_VALUE;
                for (Claim claim : claims) {
                    if (claim.ended < 0 && claim.until > now) {
                        first = Math.min(first, claim.until);
                    }
                }
                if (first < Long.MAX_VALUE) {
                    drain(Math.max(now, first - t * MILLI));
                }
            }
            case WRITE -> {
                if (runs) {
                    write(c, t);
                }
            }
            case PAUSE -> {
                c.pausedUntil = Math.max(c.pausedUntil, now + t * MILLI);
                fault(c.attemptOwners[0]);
                fault(c.attemptOwners[1]);
            }
            case CRASH, MOVE -> {
                c.moved |= step.kind() == Kind.MOVE;
                c.process++;
                c.writing = false;
                c.pausedUntil = 0;
                for (int i = 0; i < 2; i++) {
                    c.attempts[i] = null;
                    c.attemptOwners[i] = null;
                    c.unknown[i] = null;
                    if (c.holds[i] != null) {
                        c.holds[i].ended = now;
                        c.holds[i] = null;
                    }
                }
                c.counts.clear();
                c.begin();
            }
            case SKEW -> c.skew = t;
            case SLOWQ -> {
                c.slowRequests = step.a();
                c.slowRequest = t;
            }
            case SLOWP -> {
                c.slowReplies = step.a();
                c.slowReply = t;
            }
            case DROPQ -> c.lostRequests = step.a();
            case DROPP -> c.lostReplies = step.a();
            case DUP -> {
                c.doubled = step.a();
                c.doubledAfter = t;
            }
            case BUSY -> overtaken = step.a();
            case JUMP -> {
                serverAhead[node] += t * MILLI;
                clocksJumped = true;
            }
            case DOWN -> downUntil[node] = now + t * MILLI;
            case FLUSH -> servers[node].flush();
            case RESTART -> servers[node].restart(nextRun(), null);
            case SNAP -> snapshots[node] = servers[node].snapshot();
            case ROLL -> {
                rolledBack = true;
                if (snapshots[node] == null) {
                    servers[node].flush();
                }
                servers[node].restart(nextRun(), snapshots[node]);
            }
            case START -> {
                if (runs) {
                    c.protocol.start();
                }
            }
            case REPLACE -> {
                if (runs) {
                    c.protocol.replace();
                }
            }
            case REPAIR -> {
                if (runs) {
                    repaired = true;
                    c.protocol.initialise();
                }
            }
        }
    }

    // Liveness

    /** Ends all faults, and checks that every client can still get the lock. */
    private void checkLiveness() {
        log(() -> "-- the faults end");
        for (Client c : clients) {
            c.slowRequests = 0;
            c.slowReplies = 0;
            c.lostRequests = 0;
            c.lostReplies = 0;
            c.doubled = 0;
            drain(Math.max(now, c.pausedUntil));
        }
        for (int i = 0; i < n; i++) {
            drain(Math.max(now, downUntil[i]));
        }
        for (Client c : clients) {
            release(c, 0);
            release(c, 1);
        }
        drain(now + 2000 * MILLI);
        long busy = 0;
        for (ModelServer server : servers) {
            busy = Math.max(busy, server.busyMillis());
        }
        // A backward clock step leaves such keys, and the next proposal shortens them.
        boolean old = busy > 3 * TERMS.longestMillis();
        if (old && !clocksJumped) {
            found(Property.L1, "a key lives for " + busy + " ms more");
            return;
        }
        if (!old) {
            drain(now + busy * MILLI * 11 / 10);
        }
        int withState = 0;
        int vote = 0;
        for (ModelServer server : List.of(servers).subList(0, n)) {
            withState += server.hasState() ? 1 : 0;
            vote += server.votes() ? 1 : 0;
        }
        for (Client c : clients) {
            long begin = now;
            int before = grants;
            for (int tries = 1; grants == before; tries++) {
                acquire(c, 0, TERMS.longestMillis());
                drain(now + 50 * MILLI);
                if (grants == before) {
                    if ((vote >= majority && tries >= 3 && !old) || now - begin > 10_000 * MILLI) {
                        found(
                                Property.L1,
                                "not granted to c" + c.id + " by " + tries + " tries; " + withState
                                        + " servers remember, " + vote + " vote");
                        return;
                    }
                    drain(now + 100 * MILLI);
                }
            }
            release(c, 0);
            drain(now + 50 * MILLI);
        }
        checkAllServersVote();
    }

    /** Checks that every server eventually votes again while a client keeps using the lock. */
    private void checkAllServersVote() {
        for (int i = 0; i < n; i++) {
            long begin = now;
            while (!servers[i].votes()) {
                if (now - begin > 10_000 * MILLI) {
                    found(
                            Property.L1,
                            "n" + i + (servers[i].hasState() ? " does not vote" : " has no memory") + " for ever");
                    return;
                }
                acquire(clients[0], 0, TERMS.longestMillis());
                drain(now + 50 * MILLI);
                release(clients[0], 0);
                drain(now + 250 * MILLI);
            }
        }
    }

    // History checks

    private static boolean between(List<Long> losses, Claim a, Claim b) {
        long from = Math.min(a.requested, b.requested);
        long to = Math.max(a.responded, b.responded);
        for (long loss : losses) {
            if (loss >= from && loss <= to) {
                return true;
            }
        }
        return false;
    }

    private void judge() {
        for (int i = 0; i < claims.size(); i++) {
            for (int j = 0; j < claims.size(); j++) {
                Claim g = claims.get(i);
                Claim h = claims.get(j);
                if (i == j || g.name != h.name) {
                    continue;
                }
                boolean lost = between(totalLosses, g, h);
                // After the loss of a majority, only the clocks make tokens grow.
                boolean unordered = clocksJumped && (lost || between(majorityLosses, g, h));
                boolean sameOwner = g.owner.equals(h.owner) && mutant != Mutant.M09_OWNER_USED_AGAIN;
                if (i < j && g.token == h.token && !sameOwner) {
                    found(unordered, Property.F1, g, h);
                }
                if (g.responded < h.requested && (g.token > h.token || (g.token == h.token && !sameOwner))) {
                    found(unordered, Property.F2, g, h);
                }
                if (g.token < h.token && g.renewed.stream().anyMatch(sent -> sent > h.responded)) {
                    found(lost || unordered, Property.S6, g, h);
                }
                boolean bothHold = g.responded < g.end() && h.responded < h.end();
                if (!bothHold || sameOwner) {
                    continue;
                }
                boolean risked = clocksJumped || repaired;
                if (g.responded < h.responded && g.token >= h.token) {
                    found(lost || risked, Property.F3, g, h);
                }
                if ((g.responded < h.responded || (g.responded == h.responded && i < j)) && h.responded < g.end()) {
                    found(risked, Property.S1, g, h);
                }
            }
        }
    }

    private void found(boolean isExcused, Property property, Claim g, Claim h) {
        Finding finding = new Finding(property, text(g) + " and " + text(h));
        (isExcused ? excused : findings).add(finding);
    }

    private static String text(Claim claim) {
        return String.format(
                Locale.ROOT,
                "%s token %d, asked %.3f, held from %.3f to %.3f",
                claim.owner,
                claim.token - BEGIN,
                claim.requested / 1000.0,
                claim.responded / 1000.0,
                claim.end() / 1000.0);
    }
}
