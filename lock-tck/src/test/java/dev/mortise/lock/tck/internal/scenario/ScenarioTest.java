package dev.mortise.lock.tck.internal.scenario;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class ScenarioTest {

    /** Printing and parsing a scenario gives an equal scenario. */
    @Test
    void textFormRoundTrips() {
        for (Scenario scenario : Scenario.corpus()) {
            assertThat(Scenario.parse(scenario.origin(), scenario.text())).isEqualTo(scenario);
        }
        for (Scenario scenario : Scenario.processes()) {
            assertThat(Scenario.parse(scenario.origin(), scenario.text())).isEqualTo(scenario);
        }
    }

    /** Shrinking removes unneeded steps and minimizes the remaining ones. */
    @Test
    void shrinksToAMinimalScenario() {
        Scenario found = Scenario.parse(
                "", "acquire 1 b 500; wait 700; renew 2 a; release 1 b; wait 340; evict c; acquire 2 c; release 2 c");
        Scenario shortest = Shrinker.shrink(
                found,
                s -> s.steps().stream().anyMatch(x -> x.kind() == Step.Kind.RELEASE)
                        && s.steps().stream().anyMatch(x -> x.kind() == Step.Kind.WAIT && x.amount() >= 100),
                () -> false);
        assertThat(shortest.text()).isEqualTo("wait 150; release 0 a");
    }
}
