package dev.mortise.lock.tck;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.entry;

import dev.mortise.lock.Thorough;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.tck.internal.model.Causes;
import dev.mortise.lock.tck.internal.model.Checker;
import dev.mortise.lock.tck.internal.model.Checker.Verdict;
import dev.mortise.lock.tck.internal.model.Clock;
import dev.mortise.lock.tck.internal.model.Delays;
import dev.mortise.lock.tck.internal.model.History;
import dev.mortise.lock.tck.internal.model.Resource;
import dev.mortise.lock.tck.internal.model.Rule;
import dev.mortise.lock.tck.internal.rules.RuleTest;
import dev.mortise.lock.tck.internal.rules.RuleTest.Method;
import dev.mortise.lock.tck.internal.rules.faults.FaultRun;
import dev.mortise.lock.tck.internal.run.RuleResult;
import dev.mortise.lock.tck.internal.run.Settings;
import dev.mortise.lock.tck.internal.scenario.RawPlayer;
import dev.mortise.lock.tck.internal.scenario.Scenario;
import dev.mortise.lock.tck.internal.scenario.ScenarioGenerator;
import dev.mortise.lock.tck.internal.scenario.Shrinker;
import dev.mortise.lock.tck.internal.scenario.Stage;
import dev.mortise.lock.tck.internal.scenario.Step;
import dev.mortise.lock.tck.internal.scenario.Tours;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Each backend in {@link Wrong} must be detected by its own rule; other rules do not count. */
@Thorough
class WrongBackendsTest {
    private static final Duration LEASE = Duration.ofSeconds(1);
    private static final Stage STAGE = new Stage(false, false, false, true, List.of(LEASE.multipliedBy(100)), LEASE);

    /** The scenarios of a default run. A bug that needs more would be missed on a real store. */
    private static final List<Scenario> SCENARIOS = Stream.concat(
                    Stream.concat(
                                    Scenario.corpus().stream(),
                                    ScenarioGenerator.backendCalls().generate(1, Settings.SCENARIOS).stream())
                            .map(Scenario::checked),
                    Tours.of(STAGE).stream()
                            .filter(tour -> tour.find(Step.Kind.CHECK).isPresent()))
            .toList();

    private static final Duration LAG = Duration.ofMillis(3);

    private static final WrongTable<Wrong> TABLE = new WrongTable<>("wrong-backends.md");

    /** Short timeouts, so that hangs are detected quickly. Only wrong backends run with them. */
    private static final Delays DELAYS = new Delays(Duration.ofMillis(60), Duration.ofMillis(700));

    static Verdict judge(Wrong wrong, Scenario scenario) {
        return check(play(wrong, false, scenario));
    }

    private static Verdict check(History history) {
        return Checker.check(history, leaseNanos -> leaseNanos + LAG.toNanos(), false);
    }

    private static History play(Wrong wrong, boolean judgesAtArrival, Scenario scenario) {
        VirtualClock clock = new VirtualClock();
        SketchStore store = new SketchStore(clock, wrong, LAG);
        store.judgesAtArrival |= judgesAtArrival;
        List<LockBackend> clients = new ArrayList<>();
        for (int i = 0; i < Scenario.CLIENTS; i++) {
            clients.add(store.connect());
        }
        Supplier<Resource> resource = wrong == Wrong.TOKENS_NOT_CHECKED
                ? () -> new WrongResource(true, true)
                : wrong == Wrong.READS_NOT_FENCED ? () -> new WrongResource(true, false) : Resource::new;
        try {
            // The kit blames unusual names and owners by a second run, which the tests in real time cover.
            Scenario usual = scenario.without(Step.Kind.NAMES, Step.Kind.OWNERS);
            return new RawPlayer(usual, clients, store, STAGE, clock, LEASE, "n-", store, null, resource).play();
        } catch (InterruptedException e) {
            throw new AssertionError(e);
        }
    }

    /** A correct backend breaks no rule in the scenarios that find the wrong ones. */
    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void correctBackendBreaksNoRule(boolean judgesAtArrival) {
        assertThat(SCENARIOS).filteredOn(Scenario::isGenerated).hasSize(Settings.SCENARIOS);
        for (Scenario scenario : SCENARIOS) {
            Verdict verdict = check(play(null, judgesAtArrival, scenario));
            assertThat(verdict.findings())
                    .as(scenario.origin() + ": " + scenario.text())
                    .isEmpty();
        }
    }

    @Test
    void unequalLeasesNeedNoGeneratedScenario() {
        assertThat(Tours.of(STAGE))
                .anyMatch(tour -> judge(Wrong.BATCH_HAS_FIRST_LEASE, tour).breaks(Rule.R3_4));
    }

    /** A wrong backend breaks its rule, and the failure message gives the rule's number and requirement. */
    @ParameterizedTest
    @EnumSource
    void wrongBackendIsFound(Wrong wrong) throws Exception {
        if (wrong.isFoundByScenarios()) {
            int number = 0;
            for (Scenario scenario : SCENARIOS) {
                number++;
                if (judge(wrong, scenario).breaks(wrong.rule)) {
                    Scenario shortest =
                            Shrinker.shrink(scenario, s -> judge(wrong, s).breaks(wrong.rule), () -> false);
                    TABLE.row(
                            wrong,
                            wrong.what,
                            wrong.rule.number(),
                            String.valueOf(number),
                            "`" + shortest.text() + "`");
                    return;
                }
            }
            throw new AssertionError(wrong + " was not found by rule " + wrong.rule + " in " + number + " scenarios");
        }
        RuleResult result = inRealTime(wrong);
        // A busy machine can hide a bug, so retry a run that passed.
        for (int tries = 1; tries < 3 && result.status() == RuleResult.Status.PASSED; tries++) {
            result = inRealTime(wrong);
        }
        assertThat(result.status()).as(wrong + ", by rule " + wrong.rule).isEqualTo(RuleResult.Status.FAILED);
        assertThat(result.message())
                .startsWith("rule " + wrong.rule.number() + ": ")
                .contains(wrong.rule.must);
        TABLE.row(wrong, wrong.what, wrong.rule.number(), needed(wrong), "");
    }

    private static RuleResult inRealTime(Wrong wrong) throws Exception {
        if (wrong == Wrong.TIMEOUT_PER_REQUEST) {
            return SlowResponsesTest.judgeTimeoutPerRequest();
        }
        if (wrong.rule.scope == Rule.Scope.ROUTINE) {
            return RoutineRulesTest.judge(wrong, wrong.rule);
        }
        if (wrong.rule.number().startsWith("9.")
                || wrong.rule == Rule.R7_16
                || wrong == Wrong.RENEWED_HEIR_NEVER_ENDS) {
            return FeatureRulesTest.judge(new FeatureStore(wrong), wrong.rule);
        }
        try (Kit kit = new Kit(
                new SketchStore(Clock.MACHINE, wrong, Duration.ofMillis(3)),
                Settings.dedicated(Clock.MACHINE, DELAYS, 1, 40, EnumSet.of(wrong.rule)))) {

            return kit.judge(wrong.rule);
        }
    }

    private static String needed(Wrong wrong) {
        if (!wrong.faults.isEmpty()) {
            return "a fault: "
                    + wrong.faults.stream().map(FaultRun::name).sorted().collect(Collectors.joining(", "));
        }
        return !RuleTest.rules(Method.SCENARIOS, Method.CUTS).contains(wrong.rule)
                ? "a dedicated test"
                : "a run in real time";
    }

    @AfterAll
    static void table() throws IOException {
        TABLE.write();
    }

    /** A rule without a wrong backend has never been seen to fail. */
    @Test
    void everyRuleHasAWrongBackend() {
        Set<Rule> rules = EnumSet.allOf(Rule.class);
        rules.removeIf(rule -> rule.scope == Rule.Scope.CLIENT);
        for (Wrong wrong : Wrong.values()) {
            rules.remove(wrong.rule);
        }
        for (RedisBug bug : RedisBug.values()) {
            rules.removeIf(rule -> rule.number().equals(bug.rule));
        }
        assertThat(rules).isEmpty();
    }

    /** The rule that a report puts first is the one whose hint names the bug. */
    @Test
    void mostSpecificFindingComesFirst() {
        Map<Wrong, Rule> misled = new EnumMap<>(Wrong.class);
        for (Wrong wrong : Wrong.values()) {
            if (wrong.isFoundByScenarios()) {
                Causes causes = new Causes();
                for (Scenario scenario : SCENARIOS) {
                    History history = play(wrong, false, scenario);
                    causes.add(
                            history, check(history), WrongBackendsTest::check, Tours.has(scenario), scenario.isLossy());
                }
                causes.first(rule -> true)
                        .filter(first -> first != wrong.rule)
                        .ifPresent(first -> misled.put(wrong, first));
            }
        }
        // These bugs break a neighbouring rule just as often, or in the same call.
        assertThat(misled)
                .containsOnly(
                        entry(Wrong.REFUSES_NOW_AND_THEN, Rule.R3_1),
                        entry(Wrong.RELEASE_UNSEEN, Rule.R3_1),
                        entry(Wrong.RELEASE_ONCE, Rule.R0_4),
                        entry(Wrong.LEASE_FROM_THE_ARRIVAL, Rule.R3_3),
                        entry(Wrong.TOKEN_CONSTANT, Rule.R5_2),
                        entry(Wrong.TOKEN_BEFORE_LOCK, Rule.R5_5),
                        entry(Wrong.TOKEN_SHARED, Rule.R5_5));
    }

    /** Checks tokens on writes only, or not at all. */
    private static final class WrongResource extends Resource {
        private final boolean reads;
        private final boolean writes;

        WrongResource(boolean reads, boolean writes) {
            this.reads = reads;
            this.writes = writes;
        }

        @Override
        public boolean admits(long token, boolean write) {
            return (write ? writes : reads) || super.admits(token, write);
        }

        @Override
        public boolean fencesReads() {
            return !reads;
        }
    }
}
