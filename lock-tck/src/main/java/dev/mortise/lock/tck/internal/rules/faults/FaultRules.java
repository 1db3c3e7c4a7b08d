package dev.mortise.lock.tck.internal.rules.faults;

import static dev.mortise.lock.tck.internal.rules.faults.FaultLocks.LOAD;
import static dev.mortise.lock.tck.internal.rules.faults.FaultLocks.STREAM;
import static dev.mortise.lock.tck.internal.rules.faults.FaultLocks.UNDONE;
import static dev.mortise.lock.tck.internal.rules.faults.FaultLocks.WARM_UP;

import dev.mortise.lock.spi.Guarantees;
import dev.mortise.lock.spi.StoreEvent;
import dev.mortise.lock.tck.Fault;
import dev.mortise.lock.tck.Faults;
import dev.mortise.lock.tck.ProxiedStore;
import dev.mortise.lock.tck.Store;
import dev.mortise.lock.tck.internal.model.Checker;
import dev.mortise.lock.tck.internal.model.Checker.Verdict;
import dev.mortise.lock.tck.internal.model.Event;
import dev.mortise.lock.tck.internal.model.Event.Op;
import dev.mortise.lock.tck.internal.model.Event.Outcome;
import dev.mortise.lock.tck.internal.model.FaultTable;
import dev.mortise.lock.tck.internal.model.History;
import dev.mortise.lock.tck.internal.model.History.Finding;
import dev.mortise.lock.tck.internal.model.Rule;
import dev.mortise.lock.tck.internal.run.Findings;
import dev.mortise.lock.tck.internal.run.Progress;
import dev.mortise.lock.tck.internal.run.RuleResult;
import dev.mortise.lock.tck.internal.run.Settings;
import dev.mortise.lock.tck.internal.run.Trial;
import dev.mortise.lock.tck.internal.run.Trials;
import java.time.Duration;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.EnumSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Tests chapter 6. Each possible fault is injected with claims in every state, and its history is checked against all
 * rules. The guarantees declared for its event must hold, and the undeclared ones must be observed to break.
 */
public final class FaultRules {
    /** How often an undeclared event is caused, at most, to observe that it breaks the guarantee. */
    private static final int TRIES = 3;

    /** The events that the TCK causes itself, without {@code Faults}. */
    private static final Set<StoreEvent> CAUSED_BY_THE_KIT =
            EnumSet.of(StoreEvent.RELEASE_AND_EXPIRY, StoreEvent.CLIENT_CRASH);

    private static final String BACKGROUND_LOCKS = ".*-(" + LOAD + "|" + WARM_UP + "|" + STREAM + "\\d+)";

    private final Map<Rule, Found> found = new EnumMap<>(Rule.class);
    private final Map<Rule, Integer> tries = new EnumMap<>(Rule.class);

    private final Trials trials;
    private final Store store;
    private final Settings settings;
    private final Guarantees guarantees;
    private final Findings findings;
    private final Progress progress;

    public FaultRules(Trials trials, Findings findings, Progress progress) {
        this.trials = trials;
        store = trials.store();
        settings = trials.settings();
        guarantees = trials.clients().guarantees();
        this.findings = findings;
        this.progress = progress;
    }

    /** The first violation of a rule, with the fault that caused it and the history of the locks concerned. */
    private record Found(String origin, Finding finding, History history) {}

    /**
     * Returns a test, for {@link Checker}, of whether the named fault may make the store lose a grant or restore an
     * ended claim.
     */
    static Predicate<String> forgets(Guarantees g) {
        return name -> {
            for (Fault fault : Fault.values()) {
                if (FaultRun.name(fault).equals(name)) {
                    return !g.exclusionSurvives().contains(fault.event());
                }
            }
            return false;
        };
    }

    /** The verdict of the injected faults, without that of the client processes. */
    public RuleResult result(Rule rule) {
        Found first = found.get(rule);
        int tried = tries.getOrDefault(rule, 0) + findings.tries(rule);
        if (first != null) {
            return trials.failed(first.finding, first.origin + "; see FaultRun.java", first.history, tried);
        }
        return tried == 0 ? RuleResult.skipped(rule, skipReason(rule)) : RuleResult.passed(rule, tried);
    }

    private String skipReason(Rule rule) {
        if (rule == Rule.R7_10) {
            return "this test setup cannot inject " + Fault.REQUESTS_LATE;
        }
        if (rule == Rule.R6_9) {
            return "this test setup cannot inject any of " + LoneClient.FAULTS;
        }
        if (rule == Rule.R9_6) {
            return "no advance was confirmed";
        }
        return rule == Rule.R6_6
                ? "this test setup cannot cause any undeclared event"
                : "this test setup cannot inject any of the declared faults";
    }

    private Set<StoreEvent> declared() {
        Set<StoreEvent> declared = EnumSet.noneOf(StoreEvent.class);
        declared.addAll(guarantees.exclusionSurvives());
        declared.addAll(guarantees.tokensSurvive());
        declared.removeAll(CAUSED_BY_THE_KIT);
        return declared;
    }

    /** Injects every possible fault and checks the results. */
    public void run() throws Exception {
        Set<Fault> possible = EnumSet.noneOf(Fault.class);
        store.faults().ifPresent(faults -> possible.addAll(faults.possible()));
        Set<StoreEvent> events = EnumSet.noneOf(StoreEvent.class);
        possible.forEach(fault -> events.add(fault.event()));
        checkDeclaration(events);
        try (Progress.Count count = progress.count("store faults", possible.size())) {
            play(null);
            for (Fault fault : possible) {
                play(fault);
                count.add();
            }
        }
        for (StoreEvent event : events) {
            List<Fault> faults =
                    possible.stream().filter(f -> f.event() == event).toList();
            boolean seldom = store.faults().orElseThrow().seldom().contains(event);
            for (int again = 1; again < TRIES && !seldom && !isShown(event); again++) {
                for (Fault fault : faults) {
                    if (!isShown(event)) {
                        play(fault);
                    }
                }
            }
            if (!seldom || isShown(event)) {
                checkUndeclared(event, faults);
            }
        }
        if (settings.asked().contains(Rule.R6_9)) {
            testLoneClient(LoneClient.FAULTS.stream().filter(possible::contains).toList());
        }
        if (settings.asked().contains(Rule.R6_5) && store instanceof ProxiedStore proxied) {
            testSlowResponses(proxied);
        }
    }

    private void testSlowResponses(ProxiedStore proxied) throws Exception {
        String name = "slow responses";
        progress.print("  " + name);
        tries.merge(Rule.R6_5, 1, Integer::sum);
        new SlowResponses(trials, proxied)
                .test()
                .ifPresent(seen -> addFinding(name, new Finding(Rule.R6_5, seen), new History()));
    }

    private void testLoneClient(List<Fault> faults) throws Exception {
        for (int round = 0; round < LoneClient.ROUNDS && !faults.isEmpty() && !found.containsKey(Rule.R6_9); round++) {
            Fault fault = faults.get(round % faults.size());
            progress.print("  " + FaultRun.name(fault) + ", with one client");
            findings.addFault(fault);
            tries.merge(Rule.R6_9, 1, Integer::sum);
            try (Trial trial = trials.open()) {
                LoneClient.test(trial, fault, round);
            } catch (AssertionError e) {
                addFinding(FaultRun.name(fault), new Finding(Rule.R6_9, String.valueOf(e.getMessage())), new History());
            }
        }
    }

    // Rules 6.1 and 6.6: the declaration

    private void checkDeclaration(Set<StoreEvent> events) {
        List<String> problems = new ArrayList<>();
        Map<StoreEvent, String> impossible =
                store.faults().map(Faults::impossible).orElse(Map.of());
        for (StoreEvent event : impossible.keySet()) {
            if (events.contains(event)) {
                problems.add(event + " is in Faults.impossible(), but one of its faults is in Faults.possible()");
            }
        }
        tries.merge(Rule.R6_1, CAUSED_BY_THE_KIT.size(), Integer::sum);
        for (StoreEvent event : declared()) {
            tries.merge(Rule.R6_1, 1, Integer::sum);
            if (!events.contains(event) && !impossible.containsKey(event)) {
                List<Fault> own = new ArrayList<>(EnumSet.allOf(Fault.class));
                own.removeIf(fault -> fault.event() != event);
                problems.add(event + " is declared, but this test setup cannot inject any of its faults: "
                        + (store.faults().isEmpty()
                                ? "Store.faults() is empty"
                                : "Faults.possible() has none of " + own)
                        + "; add one of " + own
                        + " to Faults.possible() and implement it in Faults.begin(), or do not declare " + event);
            }
        }
        if (!problems.isEmpty()) {
            Finding finding = new Finding(Rule.R6_1, String.join(". ", problems));
            found.putIfAbsent(Rule.R6_1, new Found("the declaration", finding, new History()));
        }
    }

    private boolean isShown(StoreEvent event) {
        boolean exclusion = guarantees.exclusionSurvives().contains(event);
        boolean tokens = guarantees.tokensSurvive().contains(event);
        for (Findings.Shown each : findings.shown()) {
            if (each.event() == event) {
                exclusion |= each.exclusion();
                tokens |= each.tokens();
            }
        }
        return exclusion && tokens;
    }

    private void checkUndeclared(StoreEvent event, List<Fault> faults) {
        boolean exclusion = guarantees.exclusionSurvives().contains(event);
        boolean tokens = guarantees.tokensSurvive().contains(event);
        if (exclusion && tokens) {
            return;
        }
        tries.merge(Rule.R6_6, 1, Integer::sum);
        if (isShown(event)) {
            return;
        }
        Predicate<Findings.Shown> own = s -> s.event() == event;
        List<String> held = new ArrayList<>();
        if (!exclusion && findings.shown().stream().noneMatch(own.and(Findings.Shown::exclusion))) {
            held.add("exclusionSurvives");
        }
        if (!tokens && findings.shown().stream().noneMatch(own.and(Findings.Shown::tokens))) {
            held.add("tokensSurvive");
        }
        found.putIfAbsent(
                Rule.R6_6,
                new Found(
                        faults.toString(),
                        new Finding(
                                Rule.R6_6,
                                event + " is not in " + String.join(" and ", held) + ", but " + faults
                                        + " did not break " + (held.size() == 1 ? "it" : "either") + " in " + TRIES
                                        + " tries: declare the event, or check that the fault destroys what it should"),
                        new History()));
    }

    // Injecting faults

    private void play(@Nullable Fault fault) throws Exception {
        String name = FaultRun.name(fault);
        progress.print("  " + name);
        if (fault != null) {
            findings.addFault(fault);
        }
        String prefix = settings.prefix() + UUID.randomUUID().toString().substring(0, 6) + "-";
        History history = playWithMarks(fault, prefix);
        for (Finding finding : history.seen()) {
            // Omit the events of unrelated locks, which would hide the violation.
            String about = finding.name();
            addFinding(
                    name,
                    finding,
                    history.only(e -> about.isEmpty()
                            ? !e.name().matches(BACKGROUND_LOCKS)
                            : e.name().equals(about)));
        }
        checkEachLock(fault, name, history);
        tries.merge(Rule.R6_4, 1, Integer::sum);
        if (fault == Fault.REQUESTS_LATE) {
            tries.merge(Rule.R7_10, 1, Integer::sum);
        }
        if (fault != null) {
            tries.merge(Rule.R6_8, 1, Integer::sum);
            tries.merge(Rule.R6_5, 1, Integer::sum);
        }
    }

    private void checkEachLock(@Nullable Fault fault, String name, History history) {
        Set<StoreEvent> occurred = Set.of(fault == null ? StoreEvent.CLIENT_CRASH : fault.event());
        boolean exclusion = false;
        boolean tokens = false;
        for (String lock : names(history.events())) {
            History part = history.only(e -> e.name().equals(lock));
            Verdict verdict = Checker.check(
                    part,
                    leaseNanos ->
                            guarantees.freedWithin(Duration.ofNanos(leaseNanos)).toNanos(),
                    guarantees.quarantines(),
                    forgets(guarantees),
                    FaultRun.grace(settings.delays()));
            count(verdict, occurred);
            for (Finding finding : verdict.findings()) {
                Rule rule = FaultTable.underOneFault(finding.rule(), occurred, guarantees);
                if (rule != null) {
                    boolean late =
                            rule == Rule.R6_4 && fault == Fault.REQUESTS_LATE && lock.matches(".*-" + UNDONE + "\\d");
                    addFinding(name, new Finding(late ? Rule.R7_10 : rule, finding.what()), part);
                }
            }
            if (fault != null) {
                boolean two = !exclusion && isBroken(verdict, occurred, Rule.R1_1);
                boolean smaller = !tokens && isBroken(verdict, occurred, Rule.R5_1, Rule.R5_2);
                if (two || smaller) {
                    show(fault, part, verdict, two, smaller);
                }
                exclusion |= two;
                tokens |= smaller;
            }
        }
    }

    private History playWithMarks(@Nullable Fault fault, String prefix) throws Exception {
        FaultRun run = new FaultRun(store, guarantees, settings.delays(), fault, prefix);
        if (!settings.asked().contains(Rule.R9_6) || !MarkWatch.applies(guarantees, fault)) {
            return run.play();
        }
        try (MarkWatch marks = new MarkWatch(store, guarantees, settings.delays(), prefix)) {
            marks.start();
            History history = run.play();
            String seen = marks.verify();
            tries.merge(Rule.R9_6, marks.tries(), Integer::sum);
            if (seen != null) {
                String name = FaultRun.name(fault);
                addFinding(name, new Finding(Rule.R9_6, name + ": " + seen), new History());
            }
            return history;
        }
    }

    private void count(Verdict verdict, Set<StoreEvent> occurred) {
        for (Rule rule : List.of(Rule.R1_1, Rule.R5_2, Rule.R5_6)) {
            Rule means = FaultTable.underOneFault(rule, occurred, guarantees);
            int many = verdict.tries().getOrDefault(rule, 0);
            if (means != null && many > 0) {
                tries.merge(means, many, Integer::sum);
            }
        }
    }

    private void addFinding(String origin, Finding finding, History history) {
        if (found.putIfAbsent(finding.rule(), new Found(origin, finding, history)) == null) {
            progress.found(finding, origin);
        }
    }

    private boolean isBroken(Verdict verdict, Set<StoreEvent> occurred, Rule... rules) {
        for (Rule rule : rules) {
            if (verdict.breaks(rule) && FaultTable.underOneFault(rule, occurred, guarantees) == null) {
                return true;
            }
        }
        return false;
    }

    private void show(Fault fault, History history, Verdict verdict, boolean exclusion, boolean tokens) {
        StringBuilder what = new StringBuilder();
        for (Finding finding : verdict.findings()) {
            boolean about = (exclusion && finding.rule() == Rule.R1_1)
                    || (tokens && (finding.rule() == Rule.R5_1 || finding.rule() == Rule.R5_2));
            if (about && what.indexOf(finding.what()) < 0) {
                what.append(what.length() == 0 ? "" : "; ").append(finding.what());
            }
        }
        boolean lost = verdict.breaks(Rule.R5_6);
        boolean refused = history.events().stream().anyMatch(e -> e.op() == Op.WRITE && e.outcome() == Outcome.REFUSED);
        what.append(
                lost
                        ? "; an update was lost"
                        : refused
                                ? "; the resource rejected the write with the older token, and no update was lost"
                                : "");
        findings.addShown(new Findings.Shown(fault, what.toString(), exclusion, tokens, history));
    }

    private static Set<String> names(List<Event> events) {
        Set<String> names = new LinkedHashSet<>();
        for (Event event : events) {
            if (event.client() >= 0) {
                names.add(event.name());
            }
        }
        return names;
    }
}
