package dev.mortise.lock.tck;

import dev.mortise.lock.spi.Guarantees;
import dev.mortise.lock.tck.internal.model.History.Finding;
import dev.mortise.lock.tck.internal.model.Rule;
import dev.mortise.lock.tck.internal.plain.PlainStore;
import dev.mortise.lock.tck.internal.report.RunRecord;
import dev.mortise.lock.tck.internal.rules.BasicRules;
import dev.mortise.lock.tck.internal.rules.Clients;
import dev.mortise.lock.tck.internal.rules.ClockRules;
import dev.mortise.lock.tck.internal.rules.Deployment;
import dev.mortise.lock.tck.internal.rules.ExtraTrials;
import dev.mortise.lock.tck.internal.rules.FailureShrinker;
import dev.mortise.lock.tck.internal.rules.FaultRules;
import dev.mortise.lock.tck.internal.rules.FeatureRules;
import dev.mortise.lock.tck.internal.rules.Findings;
import dev.mortise.lock.tck.internal.rules.Findings.Failure;
import dev.mortise.lock.tck.internal.rules.IdleNames;
import dev.mortise.lock.tck.internal.rules.LostResponseRules;
import dev.mortise.lock.tck.internal.rules.Parallel;
import dev.mortise.lock.tck.internal.rules.Progress;
import dev.mortise.lock.tck.internal.rules.ProxyControls;
import dev.mortise.lock.tck.internal.rules.RoutineRules;
import dev.mortise.lock.tck.internal.rules.RuleResult;
import dev.mortise.lock.tck.internal.rules.ScenarioRunner;
import dev.mortise.lock.tck.internal.rules.Settings;
import dev.mortise.lock.tck.internal.scenario.Cuts;
import dev.mortise.lock.tck.internal.scenario.Scenario;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.EnumMap;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.ObjIntConsumer;
import org.jspecify.annotations.Nullable;

/**
 * One run of the kit on one store. For each rule it starts the tests that the rule needs, and turns their findings
 * into a result.
 */
final class Kit implements AutoCloseable {

    private static final Set<Rule.Scope> NEED_FAULTS = EnumSet.of(
            Rule.Scope.FAULTS,
            Rule.Scope.HOLD_UP,
            Rule.Scope.ADOPTIONS,
            Rule.Scope.MARK_REPLIES,
            Rule.Scope.EXCLUSION_SURVIVES,
            Rule.Scope.TOKENS_SURVIVE,
            Rule.Scope.EVENTS);

    private static final Set<Rule> WAITING = EnumSet.of(Rule.R9_10, Rule.R9_11, Rule.R9_13, Rule.R9_14);

    private final Map<Rule, RuleResult> waited = new ConcurrentHashMap<>();
    private final Store store;
    private final Settings settings;
    private final Deployment deployment = new Deployment();
    private final Findings findings = new Findings();
    private final Progress progress;
    private final Clients clients;
    private final ScenarioRunner runner;
    private final FailureShrinker shrinker;
    private final Map<Rule, RuleResult> results = new EnumMap<>(Rule.class);
    private @Nullable FaultRules faultRules;
    private @Nullable IdleNames idleNames;

    /** The exception that ended the run; null while it can continue. */
    private @Nullable Throwable abortedBy;

    /** {@code out} receives each progress line, with the number of rules judged so far. */
    Kit(Store store, Settings settings, ObjIntConsumer<String> out) {
        this.store = store;
        this.settings = settings;
        progress = new Progress(line -> out.accept(line, results.size()));
        clients = new Clients(store, settings, deployment);
        runner = new ScenarioRunner(store, settings, clients, findings, progress);
        shrinker = new FailureShrinker(settings, runner);
    }

    Kit(Store store, Settings settings) {
        this(store, settings, (line, judged) -> {});
    }

    /** Returns the backend's declaration. The first call connects to the store. */
    Guarantees guarantees() {
        return clients.guarantees();
    }

    RunRecord outcome() {
        return new RunRecord(
                store,
                settings,
                guarantees(),
                deployment,
                findings,
                Collections.unmodifiableMap(results),
                progress.phaseTimes(),
                abortedBy == null ? null : abortedBy.toString());
    }

    boolean isAborted() {
        return abortedBy != null;
    }

    /** The rule that points most closely to the bug, if the scenarios found one. */
    Optional<Rule> firstCause() {
        return findings.causes()
                .first(rule ->
                        rule.scope != Rule.Scope.CLIENT && settings.asked().contains(rule));
    }

    /** Returns the verdict on one rule, and tests the rule if it has none yet. */
    RuleResult judge(Rule rule) throws Exception {
        RuleResult result = results.get(rule);
        if (result == null) {
            Duration before = progress.timeInPhases();
            long began = System.nanoTime();
            try {
                result = judgeNow(rule);
            } catch (Exception | Error e) {
                abortedBy = abortedBy == null ? e : abortedBy;
                throw e;
            }
            Duration took = Duration.ofNanos(System.nanoTime() - began)
                    .minus(progress.timeInPhases().minus(before));
            result = new RuleResult(rule, result.status(), result.tries(), took, result.message(), result.evidence());
            results.put(rule, result);
            progress.print("rule " + rule.number() + " "
                    + switch (result.status()) {
                        case PASSED -> "holds";
                        case FAILED ->
                            "IS BROKEN: "
                                    + Objects.requireNonNull(result.evidence()).seen();
                        case KNOWN -> "is a known failure: " + result.message();
                        case SKIPPED -> "is not tested: " + result.message();
                    });
        }
        return result;
    }

    private RuleResult judgeNow(Rule rule) throws Exception {
        if (store instanceof PlainStore plain && !plain.tests(rule)) {
            if (rule == Rule.R5_6) {
                runner.showLostUpdate();
            }
            return RuleResult.skipped(rule, plain.lacking(rule));
        }
        startIdleTime();
        if (rule.scope == Rule.Scope.ROUTINE) {
            return judgeRoutine(rule);
        }
        if (ClockRules.has(rule) || rule.scope == Rule.Scope.IDLE) {
            return judgeTime(rule);
        }
        if (rule.scope == Rule.Scope.ALONE && !settings.alone()) {
            return RuleResult.skipped(rule, "a killed run would leave locks with the longest lease in a shared store");
        }
        String undeclared = FeatureRules.undeclared(rule, this::guarantees);
        if (undeclared != null) {
            return RuleResult.skipped(rule, undeclared);
        }
        if (!settings.alone()
                && !(store instanceof PlainStore)
                && (FaultRules.has(rule) || NEED_FAULTS.contains(rule.scope))) {
            return RuleResult.skipped(rule, "faults are not injected into a shared store");
        }
        if (FaultRules.has(rule)) {
            return judgeByFaults(rule);
        }
        if (FeatureRules.isInScenarios(rule)
                || (Cuts.has(rule) && settings.asked().size() > 1)
                || settings.replay() != null) {
            runner.playAll();
        }
        if (Cuts.has(rule)) {
            runner.playCuts();
        }
        if (FeatureRules.has(rule) || Cuts.has(rule)) {
            Failure failure = findings.failure(rule);
            int tries = findings.tries(rule);
            if (failure != null) {
                return failed(failure, tries);
            }
            if (FeatureRules.has(rule)) {
                return judgeFeature(rule);
            }
            {
                return tries == 0
                        ? RuleResult.skipped(rule, "this test setup dropped no response to such a call")
                        : RuleResult.passed(rule, tries);
            }
        }
        if (rule == Rule.R9_15 && !clients.stage().holder()) {
            return RuleResult.skipped(rule, "holder() is not implemented");
        }
        if (LostResponseRules.has(rule)) {
            return judgeLostResponses(rule);
        }
        int tried = 0;
        if (settings.alone() && settings.asked().size() > 1) {
            runner.playAll();
        }
        if (BasicRules.has(rule)) {
            tried++;
            String seen = runner.runBasicTest(rule);
            if (seen != null) {
                return RuleResult.failed(rule, tried, seen);
            }
        }
        runner.playAll();
        tried += findings.tries(rule);
        Failure failure = findings.failure(rule);
        if (failure == null && rule == Rule.R0_4) {
            failure = runner.recurringException();
        }
        if (failure != null) {
            return failed(failure, tried);
        }
        String seen = rule == Rule.R0_4 ? findings.describeMissingResponses() : null;
        if (seen == null && runsDedicatedTests()) {
            seen = ExtraTrials.broken(rule, store, settings, guarantees());
        }
        if (seen != null) {
            return RuleResult.failed(rule, tried, seen);
        }
        String tooSlow = findings.tooSlow();
        if (rule == Rule.R4_3 && tooSlow != null) {
            return RuleResult.skipped(rule, tooSlow);
        }
        return tried == 0 ? RuleResult.skipped(rule, skipReason(rule)) : RuleResult.passed(rule, tried);
    }

    /** The tests that only wait for leases to expire run together. */
    private RuleResult judgeFeature(Rule rule) throws Exception {
        if (!waited.containsKey(rule)) {
            List<Parallel.Task> tests = new ArrayList<>();
            for (Rule each : settings.alone() && WAITING.contains(rule) ? WAITING : Set.of(rule)) {
                if (each == rule || settings.asked().contains(each)) {
                    tests.add(() ->
                            waited.put(each, FeatureRules.judge(each, store, settings, guarantees(), clients.stage())));
                }
            }
            Parallel.run(tests);
        }
        return Objects.requireNonNull(waited.get(rule));
    }

    private boolean runsDedicatedTests() {
        return !settings.clock().isVirtual() && settings.replay() == null;
    }

    /** Starts the idle time of rule 5.7 as early as possible, so that it passes during the other tests. */
    private void startIdleTime() throws Exception {
        if (idleNames == null && settings.asked().contains(Rule.R5_7) && runsDedicatedTests()) {
            if (!guarantees().tokensSurvive().containsAll(guarantees().exclusionSurvives())) {
                runner.playAll(); // The schedules inject faults that may reset the tokens.
            }
            idleNames = new IdleNames(store, settings, guarantees());
        }
    }

    private RuleResult judgeTime(Rule rule) throws Exception {
        if (!runsDedicatedTests()) {
            return RuleResult.skipped(rule, "the replayed script does not exercise this rule");
        }
        if (ClockRules.has(rule)) {
            // The test relies on the basic rules, so it would blame the clocks for their bugs.
            if (settings.asked().size() > 1) {
                runner.playAll();
            }
            return firstCause().isPresent()
                    ? RuleResult.skipped(rule, skipReason(rule))
                    : ClockRules.judge(rule, store, settings, guarantees(), runner);
        }
        judgeRulesWithoutFaults();
        return Objects.requireNonNull(idleNames).judge(findings, progress);
    }

    /** Judges a rule of chapter 8. The safety rules run first, so that their verdicts do not depend on this chapter. */
    private RuleResult judgeRoutine(Rule rule) throws Exception {
        if (settings.alone() && settings.asked().stream().anyMatch(FaultRules::has)) {
            faultRules();
        }
        ProxyControls controls = new ProxyControls(TcpProxy::jitterRequests, TcpProxy::dropReplies);
        return RoutineRules.judge(rule, store, settings, guarantees(), controls);
    }

    private RuleResult judgeLostResponses(Rule rule) throws Exception {
        LostResponseRules.Tried tried = LostResponseRules.test(rule, store, settings, guarantees());
        if (tried.seen() != null) {
            Scenario scenario = new Scenario("a dedicated test; see LostResponseRules.java", List.of());
            Duration lease = settings.delays().shortLease(clients.guarantees(), 1);
            return failed(
                    new Failure(scenario, lease, new Finding(rule, tried.seen()), tried.history(), false),
                    tried.tries());
        }
        return tried.tries() == 0
                ? RuleResult.skipped(rule, LostResponseRules.skipReason(rule, store))
                : RuleResult.passed(rule, tried.tries());
    }

    /** Faults come last, because a store may not fully recover from them. */
    private RuleResult judgeByFaults(Rule rule) throws Exception {
        FaultRules run = faultRules();
        FaultRules.Found found = run.found(rule);
        int tried = run.tries(rule) + findings.tries(rule);
        Failure byProcesses = findings.failure(rule);
        if (found != null && found.history().events().isEmpty()) {
            return RuleResult.failed(rule, tried, found.finding().what());
        }
        if (found != null) {
            Scenario scenario = new Scenario(found.origin() + "; see FaultRun.java", List.of());
            Duration lease = settings.delays().shortLease(clients.guarantees(), 1);
            return failed(new Failure(scenario, lease, found.finding(), found.history()), tried);
        }
        if (byProcesses != null) {
            return failed(byProcesses, tried);
        }
        return tried == 0 ? RuleResult.skipped(rule, run.skipReason(rule)) : RuleResult.passed(rule, tried);
    }

    private FaultRules faultRules() throws Exception {
        FaultRules run = faultRules;
        if (run == null) {
            // Judge all other rules before injecting faults, whatever the order of the test methods.
            judgeRulesWithoutFaults();
            if (settings.asked().contains(Rule.R5_7)) {
                judge(Rule.R5_7);
            }
            run = new FaultRules(store, settings, clients.guarantees(), findings, progress);
            progress.phase("store faults", run::run);
            faultRules = run;
        }
        return run;
    }

    private void judgeRulesWithoutFaults() throws Exception {
        Set<Rule.Scope> later = EnumSet.of(Rule.Scope.CLIENT, Rule.Scope.ROUTINE, Rule.Scope.IDLE);
        List<Rule> rules = settings.asked().stream()
                .filter(rule -> !later.contains(rule.scope) && !FaultRules.has(rule) && !results.containsKey(rule))
                .toList();
        if (!rules.isEmpty()) {
            runner.playAll();
            progress.phase("single-rule tests", () -> {
                for (Rule rule : rules) {
                    judge(rule);
                }
            });
        }
    }

    private String skipReason(Rule rule) {
        boolean faults = store.faults().isPresent();
        if (rule.scope == Rule.Scope.FAULTS && !faults) {
            return "this test setup cannot delay responses";
        }
        if (rule.scope == Rule.Scope.HOLD_UP && !findings.holdsUp()) {
            return "this test setup cannot make a request wait in the store";
        }
        if (rule == Rule.R4_7 && findings.tries(Rule.R4_4) > 0) {
            return "no refusal reported a remaining time, which is optional";
        }
        if (settings.replay() != null) {
            return "the replayed script does not exercise this rule";
        }
        Rule broken = firstCause().orElse(null);
        if (broken != null) {
            return "rule " + broken.number() + " must be fixed first";
        }
        return "the store or the machine was too slow for any test to exercise this rule; try"
                + (settings.alone() ? " -Dmortise.tck.scale=4" : " again when they are less busy");
    }

    private RuleResult failed(Failure failure, int tried) throws Exception {
        Rule rule = failure.finding().rule();
        // The time for shrinking is limited, and the most specific finding gets it first.
        Rule first = firstCause().orElse(rule);
        if (first != rule) {
            judge(first);
        }
        boolean shrinks = !failure.scenario().steps().isEmpty();
        if (shrinks) {
            progress.print("rule " + rule.number() + " is broken; searching for the shortest failing scenario");
        }
        Failure best = shrinker.shrink(failure);
        if (store instanceof PlainStore) {
            best = new Failure(
                    best.scenario(),
                    best.lease(),
                    best.finding(),
                    best.history().withoutReleaseResults());
        }
        return RuleResult.failed(failure, best, tried, settings.seed());
    }

    @Override
    public void close() throws Exception {
        try (store) {
            try {
                runner.close();
            } finally {
                clients.close();
            }
        } finally {
            deployment.stopCollecting();
        }
    }
}
