package dev.mortise.lock.tck;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.internal.Threads;
import dev.mortise.lock.spi.Guarantees;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.StoreEvent;
import dev.mortise.lock.tck.Checker.Verdict;
import dev.mortise.lock.tck.Event.Op;
import dev.mortise.lock.tck.Event.Outcome;
import dev.mortise.lock.tck.History.Finding;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.EnumMap;
import java.util.EnumSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.LongUnaryOperator;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * One run of the kit on one store. The scenarios are played once, side by side because they mostly wait; each rule is
 * then judged by itself.
 */
final class Kit implements AutoCloseable {
    /** Scenarios side by side. More makes the store slower, and the leases shorter than what is done in them. */
    private static final int WORKERS = 6;

    /** Where the shortest lease is freed only after so many times what scenarios need, more goes on side by side. */
    private static final int LONG = 3;

    /** Scenarios with faults side by side, where the store has so many networks. */
    private static final int PLACES = 4;

    /** Generated schedules of client processes, if there is time for so many. */
    private static final int SCHEDULES = 12;

    /** How often a script is played that is to be played again: what it shows need not come each time. */
    private static final int REPLAYS = 3;

    private static final Set<Step.Kind> FAULTS = EnumSet.of(Step.Kind.SLOW, Step.Kind.LOSE, Step.Kind.HOLD_UP);

    private static final Set<Rule.Scope> NEED_FAULTS = EnumSet.of(
            Rule.Scope.FAULTS,
            Rule.Scope.HOLD_UP,
            Rule.Scope.ADOPTIONS,
            Rule.Scope.EXCLUSION_SURVIVES,
            Rule.Scope.TOKENS_SURVIVE,
            Rule.Scope.EVENTS);

    final Store store;
    final Deployment deployment = new Deployment();
    private final Clock clock;

    /** Null where time is virtual. */
    private final @Nullable Lag lag;

    final Delays delays;
    final long seed;
    private final int scenarios;
    private final List<List<LockBackend>> clients = new ArrayList<>();
    private final Set<Rule> told = EnumSet.noneOf(Rule.class);
    private final List<Place> apart = new ArrayList<>();
    private final Map<Rule, Failure> failures = new EnumMap<>(Rule.class);
    private final Map<Rule, Integer> tries = new EnumMap<>(Rule.class);
    private final Map<Rule, Result> results = new EnumMap<>(Rule.class);
    private final Map<Op, Map<Outcome, Integer>> answers = new EnumMap<>(Op.class);
    private final Map<Op, String> unanswered = new EnumMap<>(Op.class);
    private @Nullable Guarantees guarantees;
    private final Map<Rule, FutureTask<@Nullable String>> directed = new EnumMap<>(Rule.class);
    private boolean played;
    private @Nullable FaultRules faultRules;
    private @Nullable Exception faultRulesThrew;
    private int playedScenarios;
    private final Map<String, Duration> phases = new LinkedHashMap<>();
    private final Set<String> processNames = new LinkedHashSet<>();
    private String processes = "not started";
    private int playedSchedules;
    private int generatedScenarios;
    private int generatedSchedules;
    private long killedClients;
    private Duration shrinking = Duration.ZERO;
    private @Nullable Schedules schedules;

    /** How often each fault was begun, in tests of one rule and in scenarios. */
    final Map<Fault, Integer> caused = new EnumMap<>(Fault.class);

    /** Of what is not declared. */
    final List<Shown> shown = new ArrayList<>();

    /** Declared events that cannot be caused on this store, with the reason. */
    final Map<StoreEvent, String> notTested = new EnumMap<>(StoreEvent.class);

    /** All names of this run begin with it. */
    String prefix = "tck-" + UUID.randomUUID().toString().substring(0, 6) + "-";

    /** Whether the store is the kit's alone, so that it may use names without the prefix too. */
    boolean alone = true;

    /** The rules that are asked for. */
    Set<Rule> asked = EnumSet.allOf(Rule.class);

    /** How many scenarios are played side by side. */
    int atATime = WORKERS;

    /** How long new scenarios are generated after the others. */
    Duration longer = Duration.ofMinutes(Long.getLong("mortise.tck.minutes", 0));

    /** What alone is played, where something is to be seen again. */
    @Nullable
    String replay = System.getProperty("mortise.tck.replay");

    /** Whether clients in processes of their own are started where they can be. */
    boolean withProcesses = true;

    /** Told a line for each phase that begins and each rule that was judged, by the thread that judges. */
    Consumer<String> progress = line -> {};

    /**
     * Where a scenario is played.
     *
     * @param faults that befall the clients here and no others; null if scenarios beside this one have the same clients' network
     */
    private record Place(
            Store store,
            List<LockBackend> clients,
            @Nullable Faults faults) {}

    /** The first finding of a rule. */
    private record Failure(Scenario scenario, Duration lease, Finding finding, History history, boolean byProcesses) {
        Failure(Scenario scenario, Duration lease, Finding finding, History history) {
            this(scenario, lease, finding, history, false);
        }
    }

    /**
     * An event that the backend does not declare to survive, caused and seen to break it.
     *
     * @param what in a sentence, with the token check that made it harmless or did not
     * @param exclusion whether two held it at a time
     * @param tokens whether a token came twice, or a smaller one after a larger
     */
    record Shown(Fault fault, String what, boolean exclusion, boolean tokens, History history) {}

    enum Status {
        PASSED,
        FAILED,
        SKIPPED
    }

    /**
     * What is known of a rule after the run.
     *
     * @param took what was done for this rule alone; scenarios are played for all
     * @param message why it failed or was skipped; empty if it passed
     * @param evidence of a failure
     */
    record Result(
            Rule rule,
            Status status,
            int tries,
            Duration took,
            String message,
            @Nullable Evidence evidence) {}

    /**
     * How a rule was seen broken.
     *
     * @param scenario the shortest found that shows it, if a scenario does; what follows is then there too
     * @param foundAs the one that showed it first
     */
    record Evidence(
            String seen,
            @Nullable Scenario scenario,
            @Nullable Scenario foundAs,
            @Nullable Duration lease,
            @Nullable History history) {}

    Kit(Store store, Clock clock, Delays delays, long seed, int scenarios) {
        this.store = store;
        this.clock = clock;
        this.lag = clock.isVirtual() ? null : new Lag();
        this.delays = delays;
        this.seed = seed;
        this.scenarios = scenarios;
    }

    /** With what the system properties say, or else the defaults. */
    static Kit of(Store store) {
        return new Kit(
                store,
                Clock.MACHINE,
                Delays.DEFAULT,
                Long.getLong("mortise.tck.seed", 1),
                Integer.getInteger("mortise.tck.scenarios", 120));
    }

    Map<Rule, Result> results() {
        return results;
    }

    int playedScenarios() {
        return playedScenarios;
    }

    int playedSchedules() {
        return playedSchedules;
    }

    int generatedScenarios() {
        return generatedScenarios;
    }

    int generatedSchedules() {
        return generatedSchedules;
    }

    long killedClients() {
        return killedClients;
    }

    Guarantees guarantees() {
        Guarantees known = guarantees;
        if (known == null) {
            known = deployment.inspect(() -> clients(0).get(0)).guarantees();
            if (alone) {
                // Later warnings would be about the faults that the kit injects.
                deployment.stopCollecting();
            }
            guarantees = known;
        }
        return known;
    }

    private synchronized List<LockBackend> clients(int worker) {
        while (clients.size() <= worker) {
            List<LockBackend> some = new ArrayList<>();
            for (int i = 0; i < Scenario.CLIENTS; i++) {
                some.add(store.connect());
            }
            clients.add(some);
        }
        return clients.get(worker);
    }

    /** The verdict on one rule. */
    Result judge(Rule rule) throws Exception {
        Result result = results.get(rule);
        if (result == null) {
            Duration before = phases();
            long began = System.nanoTime();
            result = judgeNow(rule);
            Duration took = Duration.ofNanos(System.nanoTime() - began).minus(phases().minus(before));
            result = new Result(rule, result.status, result.tries, took, result.message, result.evidence);
            results.put(rule, result);
            progress.accept("rule " + rule.number() + " "
                    + switch (result.status) {
                        case PASSED -> "holds";
                        case FAILED -> "IS BROKEN";
                        case SKIPPED -> "is not tested: " + result.message;
                    });
        }
        return result;
    }

    private Result judgeNow(Rule rule) throws Exception {
        boolean adoption = rule.scope == Rule.Scope.OUTLIVES_CLIENT || rule.scope == Rule.Scope.ADOPTIONS;
        if (adoption && !guarantees().outlivesClient()) {
            return skipped(rule, "outlivesClient is not declared");
        }
        if (!alone && (FaultRules.has(rule) || NEED_FAULTS.contains(rule.scope))) {
            return skipped(rule, "no fault is caused in a store that others use");
        }
        if (FaultRules.has(rule)) {
            return judgeByFaults(rule);
        }
        if (Unanswered.has(rule)) {
            return judgeUnanswered(rule);
        }
        int tried = 0;
        if (waitsMostly()) {
            playAll();
        }
        if (Directed.has(rule)) {
            tried++;
            String seen = directed(rule);
            if (seen != null) {
                return failed(rule, tried, seen);
            }
        }
        playAll();
        tried += tries.getOrDefault(rule, 0);
        Failure failure = failures.get(rule);
        if (failure != null) {
            return failed(failure, tried);
        }
        if (rule == Rule.R0_4) {
            String seen = silence();
            if (seen != null) {
                return failed(rule, tried, seen);
            }
        }
        return tried == 0
                ? skipped(rule, unseen(rule))
                : new Result(rule, Status.PASSED, tried, Duration.ZERO, "", null);
    }

    private static Result skipped(Rule rule, String reason) {
        return new Result(rule, Status.SKIPPED, 0, Duration.ZERO, reason, null);
    }

    /** Where it is no scenario that shows it. */
    private static Result failed(Rule rule, int tried, String seen) {
        return new Result(
                rule,
                Status.FAILED,
                tried,
                Duration.ZERO,
                message(rule, seen, ""),
                new Evidence(seen, null, null, null, null));
    }

    /** How long what is done for all rules has taken so far. */
    private Duration phases() {
        return phases.values().stream().reduce(Duration.ZERO, Duration::plus);
    }

    interface Phase {
        void run() throws Exception;
    }

    private void phase(String name, Phase phase) throws Exception {
        progress.accept(name);
        long began = System.nanoTime();
        phase.run();
        phases.merge(name, Duration.ofNanos(System.nanoTime() - began), Duration::plus);
    }

    private Result judgeUnanswered(Rule rule) throws Exception {
        Unanswered.Tried tried = Unanswered.test(rule, store, guarantees(), delays, prefix);
        if (tried.seen() != null) {
            Scenario scenario = new Scenario("a test of its own; see Unanswered.java", List.of());
            Duration lease = delays.shortLease(guarantees(), 1);
            return failed(
                    new Failure(scenario, lease, new Finding(rule, tried.seen()), tried.history(), false),
                    tried.tries());
        }
        return tried.tries() == 0
                ? skipped(rule, Unanswered.unseen(rule, store))
                : new Result(rule, Status.PASSED, tried.tries(), Duration.ZERO, "", null);
    }

    /** Last of all, because not every store is after it what it was. */
    private Result judgeByFaults(Rule rule) throws Exception {
        FaultRules run = faultRules();
        FaultRules.Found found = run.found(rule);
        int tried = run.tries(rule) + tries.getOrDefault(rule, 0);
        Failure byProcesses = failures.get(rule);
        if (found != null && found.history().events().isEmpty()) {
            return failed(rule, tried, found.finding().what());
        }
        if (found != null) {
            Scenario scenario = new Scenario(found.origin() + "; see Ordeal.java", List.of());
            Duration lease = delays.shortLease(guarantees(), 1);
            return failed(new Failure(scenario, lease, found.finding(), found.history()), tried);
        }
        if (byProcesses != null) {
            return failed(byProcesses, tried);
        }
        return tried == 0
                ? skipped(rule, run.unseen(rule))
                : new Result(rule, Status.PASSED, tried, Duration.ZERO, "", null);
    }

    private FaultRules faultRules() throws Exception {
        if (faultRulesThrew != null) {
            throw faultRulesThrew;
        }
        FaultRules run = faultRules;
        if (run == null) {
            List<Rule> others = asked.stream()
                    .filter(rule -> rule.scope != Rule.Scope.CLIENT && !FaultRules.has(rule))
                    .toList();
            if (!others.isEmpty()) {
                playAll();
                // Before, in whatever order they are asked for: a store may take its time to be well again.
                phase("tests of one rule each", () -> {
                    for (Rule rule : others) {
                        judge(rule);
                    }
                });
            }
            FaultRules begun = new FaultRules(this);
            try {
                phase("faults of the store", begun::run);
            } catch (Exception e) {
                faultRulesThrew = e;
                throw e;
            }
            run = begun;
            faultRules = run;
        }
        return run;
    }

    private String unseen(Rule rule) {
        boolean faults = store.faults().isPresent();
        if (rule.scope == Rule.Scope.FAULTS && !faults) {
            return "this test setup cannot delay responses";
        }
        if (rule.scope == Rule.Scope.HOLD_UP && !holdsUp()) {
            return "this test setup cannot make a request wait in the store";
        }
        if (rule == Rule.R4_7 && tries.getOrDefault(Rule.R4_4, 0) > 0) {
            return "no refusal named a rest, which a backend need not";
        }
        if (replay != null) {
            return "the script that was played does not show it";
        }
        return "nothing came to the point where it shows, so slow was the store or the machine; try"
                + (alone ? " -Dmortise.tck.scale=4" : " again when they are less busy");
    }

    private synchronized boolean holdsUp() {
        return answers.containsKey(Op.HOLD_UP);
    }

    // -------------------------------------------------------------------------------------------------- scenarios

    private void playAll() throws Exception {
        if (played) {
            return;
        }
        played = true;
        String replayed = replay;
        if (replayed != null) {
            List<Scenario> same = Collections.nCopies(REPLAYS, Scenario.named(replayed));
            play(same, delays.shortLease(guarantees(), 1));
            if (withProcesses) {
                playProcesses(same, Long.MAX_VALUE);
            }
            return;
        }
        // The fixed ones with a hand-over are there for its sake.
        List<Scenario> corpus = Scenario.corpus().stream()
                .filter(s -> guarantees().outlivesClient()
                        || s.steps().stream().noneMatch(step -> step.kind() == Step.Kind.ADOPT))
                .toList();
        List<Scenario> all = new ArrayList<>(corpus);
        all.addAll(ScenarioGenerator.backendCalls().generate(seed, scenarios));
        List<Phase> beside = new ArrayList<>();
        if (waitsMostly()) {
            asked.stream()
                    .filter(Directed::has)
                    .forEach(rule -> directed.put(
                            rule, new FutureTask<>(() -> Directed.broken(rule, store, delays, prefix, alone))));
            beside.add(() -> directed.values().forEach(FutureTask::run));
        }
        Schedules players = withProcesses ? schedules() : null;
        if (players != null) {
            players.prepare();
        }
        phase(all.size() + " scenarios", () -> play(all, delays.shortLease(guarantees(), 1), () -> false, beside));
        // On a slow machine a lease can be over before anything is done in it: once more, with longer ones.
        for (int times = 4; times <= 16 && !missing().isEmpty(); times *= 4) {
            Duration lease = delays.shortLease(guarantees(), times);
            List<Rule> missing = missing();
            progress.accept("too slow for leases so short were the scenarios of "
                    + missing.stream().map(Rule::number).toList());
            boolean byHolds = missing.stream().allMatch(rule -> rule.scope == Rule.Scope.HOLD_UP);
            List<Scenario> again = corpus.stream()
                    .filter(s -> !byHolds || s.steps().stream().anyMatch(step -> step.kind() == Step.Kind.HOLD_UP))
                    .toList();
            phase(
                    again.size() + " fixed scenarios again, with leases of " + lease.toMillis() + " ms",
                    () -> play(again, lease, () -> missing().isEmpty(), List.of()));
        }
        closeClients();
        if (withProcesses) {
            phase("clients in processes of their own", this::playProcesses);
        }
        playOn();
        closeClients();
        closeProcesses();
    }

    /** For so long as it was asked for, with new seeds all the time. */
    private void playOn() throws Exception {
        long until = System.nanoTime() + longer.toNanos();
        long next = seed + Math.max(scenarios, 1_000);
        while (System.nanoTime() < until) {
            List<Scenario> raw = ScenarioGenerator.backendCalls().generate(next, 120);
            play(raw, delays.shortLease(guarantees(), 1));
            Schedules players = schedules;
            if (players != null) {
                playProcesses(players.generated(next, 16), until);
            }
            next += raw.size();
            progress.accept(String.format(
                    Locale.ROOT,
                    "%d minutes to go: %d scenarios, %d of client processes, seeds up to %d, rules broken: %s",
                    TimeUnit.NANOSECONDS.toMinutes(Math.max(0, until - System.nanoTime())),
                    playedScenarios,
                    playedSchedules,
                    next,
                    failures.keySet().stream().map(Rule::number).toList()));
            tell();
        }
    }

    /** What was found since the last time, for whoever does not want to wait for the end of a long run. */
    private synchronized void tell() {
        failures.forEach((rule, failure) -> {
            if (told.add(rule)) {
                progress.accept("rule " + rule.number() + ", " + failure.scenario.origin() + ": "
                        + failure.finding.what() + " [" + failure.scenario.text() + "]");
            }
        });
    }

    /** Of the rules that are asked for, those that no scenario has come to the point of yet, though one does. */
    private List<Rule> missing() {
        List<Rule> missing = new ArrayList<>();
        if (silence() != null) {
            return missing; // It is not the lease that is too short.
        }
        synchronized (this) {
            for (Rule rule : asked) {
                boolean applies = rule.scope == Rule.Scope.ALWAYS
                        || (rule.scope == Rule.Scope.OUTLIVES_CLIENT
                                && guarantees().outlivesClient())
                        || (rule.scope == Rule.Scope.HOLD_UP && holdsUp());
                // Where no refusal names a rest, none will with longer leases.
                applies &= !FaultRules.has(rule) && !Unanswered.has(rule);
                applies &= rule != Rule.R4_7 || tries.getOrDefault(Rule.R4_4, 0) == 0;
                if (applies && !Directed.has(rule) && tries.getOrDefault(rule, 0) == 0) {
                    missing.add(rule);
                }
            }
        }
        return missing;
    }

    private void play(List<Scenario> all, Duration lease) throws Exception {
        play(all, lease, () -> false, List.of());
    }

    /**
     * Plays them.
     *
     * @param enough when no more are begun
     * @param beside what else goes on meanwhile, until those begin that are played alone
     */
    private void play(List<Scenario> all, Duration lease, BooleanSupplier enough, List<Phase> beside) throws Exception {
        if (clock.isVirtual()) {
            for (Scenario each : all) {
                take(each, lease, run(each, lease, here()));
            }
            return;
        }
        // Faults befall all clients of the store, or of a view of it: those scenarios are played apart, at the end.
        List<Scenario> together = new ArrayList<>();
        List<Scenario> faulty = new ArrayList<>();
        for (Scenario each : all) {
            (store.faults().isPresent() && hasFaults(each) ? faulty : together).add(each);
        }
        List<Place> places = new ArrayList<>();
        for (int i = 0; i < atATime; i++) {
            places.add(new Place(store, clients(i), null));
        }
        play(together, lease, enough, beside, places);
        if (!faulty.isEmpty()) {
            play(faulty, lease, enough, List.of(), apart());
        }
    }

    private void play(
            List<Scenario> all, Duration lease, BooleanSupplier enough, List<Phase> beside, List<Place> places)
            throws Exception {
        AtomicInteger next = new AtomicInteger();
        List<Phase> workers = new ArrayList<>(beside);
        for (Place place : places) {
            workers.add(() -> {
                for (int at = next.getAndIncrement();
                        at < all.size() && !enough.getAsBoolean();
                        at = next.getAndIncrement()) {
                    take(all.get(at), lease, run(all.get(at), lease, place));
                }
            });
        }
        sideBySide(workers);
    }

    private Place here() {
        return new Place(store, clients(0), store.faults().orElse(null));
    }

    /** Views of the store whose faults are their own; or the store alone, with all of its clients. */
    private List<Place> apart() throws Exception {
        while (apart.size() < PLACES) {
            Store view = store.apart().orElse(null);
            if (view == null) {
                return List.of(here());
            }
            List<LockBackend> own = new ArrayList<>();
            apart.add(new Place(view, own, view.faults().orElseThrow()));
            for (int i = 0; i < Scenario.CLIENTS; i++) {
                own.add(view.connect());
            }
        }
        return apart;
    }

    /** All of it has ended when this returns or throws what the first of them threw. */
    static void sideBySide(List<Phase> all) throws Exception {
        List<FutureTask<Void>> tasks = new ArrayList<>();
        for (Phase each : all) {
            FutureTask<Void> task = new FutureTask<>(() -> {
                each.run();
                return null;
            });
            Threads.start("lock-tck-" + tasks.size(), task);
            tasks.add(task);
        }
        @Nullable Exception thrown = null;
        for (FutureTask<Void> task : tasks) {
            try {
                result(task);
            } catch (InterruptedException e) {
                throw e;
            } catch (Exception e) {
                thrown = thrown == null ? e : thrown;
            }
        }
        if (thrown != null) {
            throw thrown;
        }
    }

    private static <T extends @Nullable Object> T result(FutureTask<T> task) throws Exception {
        try {
            return task.get();
        } catch (ExecutionException e) {
            if (e.getCause() instanceof Exception thrown) {
                throw thrown;
            }
            throw e;
        }
    }

    private @Nullable String directed(Rule rule) throws Exception {
        FutureTask<@Nullable String> done = directed.get(rule);
        return done == null ? Directed.broken(rule, store, delays, prefix, alone) : result(done);
    }

    /** So late are claims freed that hardly anything is done but to wait for that: more can go on side by side. */
    private boolean waitsMostly() {
        Duration freed = guarantees().freedWithin(delays.shortLease(guarantees(), 1));
        return alone
                && !clock.isVirtual()
                && freed.compareTo(delays.shortLease().multipliedBy(LONG)) >= 0;
    }

    private static boolean hasFaults(Scenario scenario) {
        return scenario.steps().stream().map(Step::kind).anyMatch(FAULTS::contains);
    }

    private History run(Scenario scenario, Duration lease, Place at) throws InterruptedException {
        String names = prefix + UUID.randomUUID().toString().substring(0, 8) + "-";
        return new RawPlayer(at.clients, at.store, clock, lease, names, at.faults, lag).play(scenario);
    }

    private Verdict check(History history) {
        Guarantees g = guarantees();
        long late = lag == null ? 0 : lag.during(history);
        LongUnaryOperator freed =
                lease -> g.freedWithin(Duration.ofNanos(lease)).toNanos() + late;
        return Checker.check(history, freed);
    }

    private synchronized void take(Scenario scenario, Duration lease, History history) {
        Verdict verdict = check(history);
        playedScenarios++;
        generatedScenarios += scenario.isGenerated() ? 1 : 0;
        note(scenario, lease, history, verdict, false);
    }

    /** Real clients in processes of their own: the fixed schedules, and some that are generated. */
    private void playProcesses() throws Exception {
        Schedules players = schedules();
        if (players == null) {
            return;
        }
        Integer asked = Integer.getInteger("mortise.tck.schedules");
        long until = asked == null ? System.nanoTime() + delays.schedules().toNanos() : Long.MAX_VALUE;
        List<Scenario> generated = players.generated(seed, asked == null ? SCHEDULES : asked);
        List<Scenario> first = new ArrayList<>(players.fixed(seed));
        // Some of those that nobody has thought of, however slow it all is.
        int some = Math.min(SCHEDULES / 4, generated.size());
        first.addAll(generated.subList(0, some));
        playProcesses(first, Long.MAX_VALUE);
        playProcesses(generated.subList(some, generated.size()), until);
    }

    private @Nullable Schedules schedules() throws IOException {
        if (clock.isVirtual() || store.uri().isEmpty()) {
            processes = "not started: the Store has no URI";
            return null;
        }
        Schedules players = schedules;
        if (players == null) {
            players = new Schedules(
                    store,
                    guarantees(),
                    prefix,
                    delays.shortLease(guarantees(), 3),
                    delays.longest(),
                    ClientProcess.class,
                    2);
            processNames.add(ClientProcess.warm(prefix));
            schedules = players;
        }
        return players;
    }

    private void playProcesses(List<Scenario> all, long until) throws Exception {
        Schedules players = schedules();
        if (players == null) {
            return;
        }
        try {
            players.play(all, until, (scenario, history, verdict) -> {
                synchronized (this) {
                    playedSchedules++;
                    killedClients += history.events().stream()
                            .filter(event -> event.op() == Op.KILL)
                            .count();
                    generatedSchedules += scenario.isGenerated() ? 1 : 0;
                    processNames.addAll(Schedules.names(history));
                    note(scenario, players.lease(), history, verdict, true);
                }
            });
            processes = playedSchedules + " schedules of three clients, leases of "
                    + players.lease().toMillis() + " ms";
        } catch (Processes.NoCommonClock e) {
            processes = "not judged: the processes of this machine have no clock in common";
        }
    }

    private synchronized void note(
            Scenario scenario, Duration lease, History history, Verdict verdict, boolean byProcesses) {
        verdict.tries().forEach((rule, many) -> tries.merge(rule, many, Integer::sum));
        // A client that is stopped, or whose store a fault has befallen, need not be answered in time.
        if (!byProcesses) {
            for (Event e : history.events()) {
                answers.computeIfAbsent(e.op(), op -> new EnumMap<>(Outcome.class))
                        .merge(e.outcome(), 1, Integer::sum);
            }
            unanswered.putAll(history.unanswered());
        }
        for (Finding finding : verdict.findings()) {
            failures.putIfAbsent(finding.rule(), new Failure(scenario, lease, finding, history, byProcesses));
        }
    }

    /** An answer now and then may be late on a busy machine; one in five is a backend that does not answer. */
    private synchronized @Nullable String silence() {
        for (Map.Entry<Op, Map<Outcome, Integer>> each : answers.entrySet()) {
            Map<Outcome, Integer> many = each.getValue();
            int unknown = many.getOrDefault(Outcome.UNKNOWN, 0);
            int all = many.values().stream().mapToInt(n -> n).sum();
            boolean neverNo = each.getKey() == Op.ACQUIRE && many.getOrDefault(Outcome.REFUSED, 0) == 0;
            if (unknown >= 8 && (unknown * 5 > all || neverNo)) {
                return unknown + " of " + all + " calls (" + each.getKey() + ") had no answer; the last: "
                        + unanswered.get(each.getKey());
            }
        }
        return null;
    }

    // ---------------------------------------------------------------------------------------------------- failures

    private Result failed(Failure failure, int tried) throws InterruptedException {
        Rule rule = failure.finding.rule();
        boolean shrinks = !failure.scenario.steps().isEmpty();
        if (shrinks) {
            progress.accept("rule " + rule.number() + " is broken; looking for the shortest scenario that shows it");
        }
        Failure best = shrink(failure);
        StringBuilder more = new StringBuilder();
        if (shrinks) {
            more.append(System.lineSeparator()).append("  scenario: ").append(best.scenario.text());
        }
        if (best.scenario.steps().size() < failure.scenario.steps().size()) {
            more.append(System.lineSeparator()).append("  found as: ").append(failure.scenario.text());
        }
        more.append(System.lineSeparator())
                .append("  from:     ")
                .append(failure.scenario.origin())
                .append(" (the run's seed is ")
                .append(seed)
                .append("), leases of ")
                .append(best.lease.toMillis())
                .append(" ms");
        more.append(System.lineSeparator())
                .append("  what happened, in milliseconds from call to answer, one column for each client:")
                .append(System.lineSeparator())
                .append(best.history.timeline());
        return new Result(
                rule,
                Status.FAILED,
                tried,
                Duration.ZERO,
                message(rule, best.finding.what(), more.toString()),
                new Evidence(best.finding.what(), best.scenario, failure.scenario, best.lease, best.history));
    }

    private static String message(Rule rule, String seen, String more) {
        String line = System.lineSeparator();
        return "rule " + rule.number() + ": " + rule.must + line + "  why:      " + rule.intent + line + "  seen:     "
                + seen + line + "  look at:  " + rule.check + more;
    }

    /** Exactly in virtual time; as far as the time goes on a real store, where a failure does not come each time. */
    private Failure shrink(Failure failure) throws InterruptedException {
        Rule rule = failure.finding.rule();
        if (failure.scenario.steps().isEmpty()) {
            return failure;
        }
        Failure[] best = {failure};
        // Whoever breaks many rules wants to read of them, not to wait.
        Duration most = delays.shrinking(failure.byProcesses);
        Duration left = delays.shrinking().minus(shrinking);
        long began = System.nanoTime();
        long until = began + (left.compareTo(most) < 0 ? left : most).toNanos();
        Predicate<Scenario> fails = candidate -> {
            for (int i = 0; i < (clock.isVirtual() || failure.byProcesses ? 1 : 2); i++) {
                if (!clock.isVirtual() && System.nanoTime() > until) {
                    return false;
                }
                try {
                    Played played = again(candidate, failure);
                    for (Finding finding : played.verdict.findings()) {
                        if (finding.rule() == rule) {
                            best[0] =
                                    new Failure(candidate, failure.lease, finding, played.history, failure.byProcesses);
                            return true;
                        }
                    }
                } catch (IOException | LockStoreException e) {
                    // No process can be had any more; what was found is evidence all the same.
                    return false;
                } catch (InterruptedException e) {
                    Thread.currentThread().interrupt();
                    return false;
                }
            }
            return false;
        };
        long halfTime = began + (until - began) / 2;
        Shrinker.shrink(failure.scenario, fails, () -> !clock.isVirtual() && System.nanoTime() > halfTime);
        shrinking = shrinking.plus(Duration.ofNanos(System.nanoTime() - began));
        if (Thread.interrupted()) {
            throw new InterruptedException();
        }
        return best[0];
    }

    private record Played(History history, Verdict verdict) {}

    private Played again(Scenario candidate, Failure failure) throws IOException, InterruptedException {
        Schedules players = failure.byProcesses ? schedules() : null;
        if (players != null) {
            History history = players.again(candidate);
            return new Played(history, players.judge(candidate, history));
        }
        History history = run(candidate, failure.lease, here());
        return new Played(history, check(history));
    }

    // ------------------------------------------------------------------------------------------------------ report

    Map<String, Duration> phaseTimes() {
        return phases;
    }

    String processes() {
        return processes;
    }

    /** What processes have locked, one of which may have been killed with it. */
    Set<String> processNames() {
        return processNames;
    }

    /**
     * Those that scenarios were played with, until some are needed again: what befalls the store later would have them all
     * connect again, and take its time from those that it is about.
     */
    private void closeClients() throws Exception {
        List<Phase> closing = new ArrayList<>();
        synchronized (this) {
            for (List<LockBackend> some : clients) {
                closing.add(() -> some.forEach(LockBackend::close));
            }
            clients.clear();
        }
        for (Place each : apart) {
            closing.add(() -> {
                each.clients.forEach(LockBackend::close);
                each.store.close();
            });
        }
        apart.clear();
        sideBySide(closing);
    }

    private void closeProcesses() throws Exception {
        Schedules players = schedules;
        schedules = null;
        if (players != null) {
            players.close();
        }
    }

    @Override
    public void close() throws Exception {
        try (store) {
            try {
                closeProcesses();
            } finally {
                closeClients();
            }
        } finally {
            deployment.stopCollecting();
            if (lag != null) {
                lag.close();
            }
        }
    }
}
