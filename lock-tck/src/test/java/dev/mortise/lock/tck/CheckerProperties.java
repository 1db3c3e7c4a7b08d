package dev.mortise.lock.tck;

import static dev.mortise.lock.tck.internal.scenario.ScenarioArbitraries.weighted;
import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.VirtualTimeProperty;
import dev.mortise.lock.tck.internal.model.Checker;
import dev.mortise.lock.tck.internal.model.Rule;
import dev.mortise.lock.tck.internal.scenario.Scenario;
import dev.mortise.lock.tck.internal.scenario.ScenarioArbitraries;
import dev.mortise.lock.tck.internal.scenario.Step;
import dev.mortise.lock.tck.internal.scenario.Step.Kind;
import java.util.List;
import net.jqwik.api.Arbitrary;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.Provide;

/** The checker raises no false alarm on a correct backend, in virtual time. */
class CheckerProperties extends VirtualTimeProperty {
    private int exclusionChecks;

    @Property(tries = 20_000, seed = "1")
    void correctBackendBreaksNoRule(@ForAll("backendCalls") List<Step> steps) {
        Scenario scenario = new Scenario("generated", steps);
        Checker.Verdict verdict = WrongBackendsTest.judge(null, scenario);
        assertThat(verdict.findings()).as(scenario::text).isEmpty();

        exclusionChecks += verdict.tries().getOrDefault(Rule.R1_1, 0);
    }

    @Property(tries = 5_000, seed = "1")
    void retriesAfterLostResponsesBreakNoRule(@ForAll("retries") List<Step> steps) {
        correctBackendBreaksNoRule(steps);
    }

    /** Uses one client and one name, so that lost responses and retries affect the same claim. */
    @Provide
    Arbitrary<List<Step>> retries() {
        return ScenarioArbitraries.steps(
                        2,
                        16,
                        List.of(
                                weighted(9, Kind.ACQUIRE, Kind.AGAIN, Kind.LOSE),
                                weighted(3, Kind.ADOPT, Kind.ADOPT_AGAIN, Kind.ADOPT_SECOND),
                                weighted(6, Kind.RELEASE, Kind.RENEW, Kind.EVICT, Kind.WAIT, Kind.EDGE, Kind.HOLD_UP)))
                .map(steps -> steps.stream()
                        .map(step -> step.with(0, 0, step.amount()))
                        .toList());
    }

    @Provide
    Arbitrary<List<Step>> backendCalls() {
        return ScenarioArbitraries.backendCalls();
    }

    @Override
    protected void assertCoverage(int tries) {
        assertThat(exclusionChecks).isGreaterThan(tries / 10);
    }
}
