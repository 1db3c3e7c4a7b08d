package dev.mortise.lock.tck;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.VirtualTimeProperty;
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

    @Provide
    Arbitrary<List<Step>> backendCalls() {
        return ScenarioArbitraries.backendCalls();
    }

    @Override
    protected void assertCoverage(int tries) {
        assertThat(exclusionChecks).isGreaterThan(tries / 10);
    }
}
