package dev.mortise.lock.tck.internal.run;

import dev.mortise.lock.spi.StoreEvent;
import dev.mortise.lock.tck.Fault;
import dev.mortise.lock.tck.internal.model.Causes;
import dev.mortise.lock.tck.internal.model.Checker.Verdict;
import dev.mortise.lock.tck.internal.model.Event;
import dev.mortise.lock.tck.internal.model.Event.Op;
import dev.mortise.lock.tck.internal.model.Event.Outcome;
import dev.mortise.lock.tck.internal.model.History;
import dev.mortise.lock.tck.internal.model.History.Finding;
import dev.mortise.lock.tck.internal.model.Rule;
import dev.mortise.lock.tck.internal.scenario.Scenario;
import dev.mortise.lock.tck.internal.scenario.Step;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.EnumMap;
import java.util.EnumSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * What a run has observed: how often each rule was exercised, its shortest failure, and the faults injected. Scenario
 * threads may add to it concurrently; it is read between phases.
 */
public final class Findings {
    private final Map<Rule, Failure> failures = new EnumMap<>(Rule.class);
    private final Map<Rule, Integer> tries = new EnumMap<>(Rule.class);
    private final Set<Rule> printed = EnumSet.noneOf(Rule.class);
    private final Map<Op, Map<Outcome, Integer>> outcomes = new EnumMap<>(Op.class);
    private final Map<Op, String> unanswered = new EnumMap<>(Op.class);
    private final Set<String> processNames = new LinkedHashSet<>();
    private final Causes causes = new Causes();

    /** Scenarios in which a call failed although the store was healthy. Rule 0.4 counts only those that recur. */
    private final List<Failure> suspects = new ArrayList<>();

    private Duration idle = Duration.ZERO;
    private String processes = "not started";
    private @Nullable String tooSlow;
    private int playedScenarios;
    private int generatedScenarios;
    private int playedSchedules;
    private int generatedSchedules;
    private long killedClients;

    /** How often each fault was injected by the tests of chapter 6. */
    private final Map<Fault, Integer> caused = new EnumMap<>(Fault.class);

    /** Harm observed under events that the backend does not declare to survive. */
    private final List<Shown> shown = new ArrayList<>();

    /** A violation of a rule. */
    public record Failure(Scenario scenario, Duration lease, Finding finding, History history, boolean byProcesses) {
        public Failure(Scenario scenario, Duration lease, Finding finding, History history) {
            this(scenario, lease, finding, history, false);
        }
    }

    /**
     * A violation observed under an event that the backend does not declare to survive.
     *
     * @param fault null for a paused client
     * @param what a description, including whether the resource's token check prevented a lost update
     * @param exclusion whether two claims held the lock at once
     * @param tokens whether a token was repeated, or was smaller than an earlier one
     */
    public record Shown(@Nullable Fault fault, String what, boolean exclusion, boolean tokens, History history) {
        public StoreEvent event() {
            return fault == null ? StoreEvent.CLIENT_CRASH : fault.event();
        }

        public String faultName() {
            return fault == null ? "CLIENT_PAUSED" : fault.name();
        }
    }

    synchronized void addScenario(
            Scenario scenario, Duration lease, History history, Verdict verdict, boolean counted) {
        playedScenarios++;
        generatedScenarios += scenario.isGenerated() ? 1 : 0;
        if (counted) {
            for (Event e : history.events()) {
                outcomes.computeIfAbsent(e.op(), op -> new EnumMap<>(Outcome.class))
                        .merge(e.outcome(), 1, Integer::sum);
            }
            unanswered.putAll(history.unanswered());
        }
        note(scenario, lease, history, verdict, false);
    }

    synchronized void addSchedule(Scenario scenario, Duration lease, History history, Verdict verdict) {
        playedSchedules++;
        generatedSchedules += scenario.isGenerated() ? 1 : 0;
        for (Event event : history.events()) {
            if (event.op() == Op.KILL) {
                killedClients++;
            } else if (event.op() == Op.ACQUIRE) {
                addProcessName(event.name());
            }
        }
        note(scenario, lease, history, verdict, true);
    }

    private synchronized void note(
            Scenario scenario, Duration lease, History history, Verdict verdict, boolean byProcesses) {
        verdict.tries().forEach((rule, many) -> tries.merge(rule, many, Integer::sum));
        for (Finding finding : verdict.findings()) {
            Event call = finding.call();
            boolean needsCheck = call == null || call.invoked() >= history.checkedFrom;
            Scenario needed = needsCheck ? scenario : scenario.without(Step.Kind.CHECK);
            Failure known = failures.get(finding.rule());
            if (known == null
                    || (!byProcesses
                            && needed.steps().size() < known.scenario().steps().size())) {
                failures.put(finding.rule(), new Failure(needed, lease, finding, history, byProcesses));
            }
        }
    }

    synchronized void addSuspect(Failure suspect) {
        suspects.add(suspect);
    }

    /** The five shortest suspects. Those that may be timeouts come last. */
    synchronized List<Failure> suspects() {
        return suspects.stream()
                .sorted(Comparator.comparing(
                                (Failure each) -> !each.history().failedCalls().contains(History.PERMANENT))
                        .thenComparingInt(each -> each.scenario().steps().size()))
                .limit(5)
                .toList();
    }

    public Causes causes() {
        return causes;
    }

    public void setIdle(Duration time) {
        idle = time;
    }

    /** How long rule 5.7 left its names idle; zero if it was not tested. */
    public Duration idle() {
        return idle;
    }

    /** Records a name that a killed client process may still hold. */
    synchronized void addProcessName(String name) {
        processNames.add(name);
    }

    void describeProcesses(String summary) {
        processes = summary;
    }

    void setTooSlow(String reason) {
        tooSlow = reason;
        processes = "not tested: " + reason;
    }

    /** Why client processes could not be tested; null if they could. */
    public @Nullable String tooSlow() {
        return tooSlow;
    }

    /** Why the scenarios did not fully test a rule, or null. Only client processes wait as applications do. */
    public @Nullable String incomplete(Rule rule) {
        return rule == Rule.R4_3 ? tooSlow : null;
    }

    public void addFault(Fault fault) {
        caused.merge(fault, 1, Integer::sum);
    }

    public void addShown(Shown harm) {
        shown.add(harm);
    }

    public synchronized int tries(Rule rule) {
        return tries.getOrDefault(rule, 0);
    }

    public synchronized @Nullable Failure failure(Rule rule) {
        return failures.get(rule);
    }

    synchronized List<String> brokenRules() {
        return failures.keySet().stream().map(Rule::number).toList();
    }

    public synchronized boolean holdsUp() {
        return outcomes.containsKey(Op.HOLD_UP);
    }

    /** Describes an operation for which more than a fifth of the calls got no response; null if there is none. */
    public synchronized @Nullable String describeMissingResponses() {
        for (Map.Entry<Op, Map<Outcome, Integer>> each : outcomes.entrySet()) {
            Map<Outcome, Integer> many = each.getValue();
            int unknown = many.getOrDefault(Outcome.UNKNOWN, 0);
            int all = many.values().stream().mapToInt(n -> n).sum();
            boolean neverRefused = each.getKey() == Op.ACQUIRE && many.getOrDefault(Outcome.REFUSED, 0) == 0;
            if (unknown >= 8 && (unknown * 5 > all || neverRefused)) {
                return unknown + " of " + all + " calls (" + each.getKey() + ") got no response; last error: "
                        + unanswered.get(each.getKey());
            }
        }
        return null;
    }

    /** Prints the failures of these rules that were found since the last call, the most specific first. */
    synchronized void printNewFailures(Progress progress, Set<Rule> asked) {
        for (Rule rule : failures.keySet().stream().sorted(causes.order()).toList()) {
            Failure failure = Objects.requireNonNull(failures.get(rule));
            if (asked.contains(rule) && printed.add(rule)) {
                progress.found(failure.finding(), failure.scenario().text());
            }
        }
    }

    public int playedScenarios() {
        return playedScenarios;
    }

    public int generatedScenarios() {
        return generatedScenarios;
    }

    public int playedSchedules() {
        return playedSchedules;
    }

    public int generatedSchedules() {
        return generatedSchedules;
    }

    public long killedClients() {
        return killedClients;
    }

    public String processes() {
        return processes;
    }

    public Set<String> processNames() {
        return Collections.unmodifiableSet(processNames);
    }

    public Map<Fault, Integer> caused() {
        return Collections.unmodifiableMap(caused);
    }

    public List<Shown> shown() {
        return List.copyOf(shown);
    }
}
