package dev.mortise.lock.redlock.internal.protocol;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.VirtualTimeProperty;
import dev.mortise.lock.redlock.internal.protocol.SimulatedScenario.Faults;
import dev.mortise.lock.redlock.internal.protocol.Simulation.Property;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import net.jqwik.api.ForAll;
import net.jqwik.api.ShrinkingMode;
import org.junit.jupiter.api.Test;

/**
 * Runs the unchanged protocol in virtual time against combinations of all faults, and checks that it keeps its
 * promises.
 */
class SimulationTest extends VirtualTimeProperty {
    private long grants;

    /** Runs the corpus, whose scenarios break flawed variants of the protocol. */
    @Test
    void protocolPassesTheCorpus() {
        List<String> broken = new ArrayList<>();
        for (SimulatedCorpus.Entry entry : SimulatedCorpus.ALL) {
            Simulation simulation = Simulation.run(entry.scenario(), Mutant.NONE);
            Set<Property> promised = simulation.properties();
            if (entry.inherent() != null) {
                assertThat(simulation.excused)
                        .as("%s, which no protocol could keep", entry.name())
                        .anyMatch(f -> f.property() == entry.inherent());
            }
            if (!promised.isEmpty()) {
                broken.add(entry.name() + " " + simulation.findings + "\n    " + entry.scenario());
            }
        }
        assertThat(broken).isEmpty();
    }

    /** A scenario must give the same trace every time, or a failure could not be investigated. */
    @Test
    void isDeterministic() {
        for (SimulatedCorpus.Entry entry : SimulatedCorpus.ALL) {
            assertThat(Simulation.traceOf(entry.scenario(), Mutant.NONE))
                    .isEqualTo(Simulation.traceOf(
                            SimulatedScenario.parse(entry.scenario().toString()), Mutant.NONE));
        }
    }

    @net.jqwik.api.Property(tries = 10_000, seed = "1", shrinking = ShrinkingMode.OFF)
    void holdsInManyScenarios(@ForAll Faults faults, @ForAll boolean fiveServers, @ForAll("seeds") long seed) {
        SimulatedScenario scenario = SimulatedScenario.of(seed, faults, fiveServers ? 5 : 3, SimulatedCorpus.NEAR);
        Simulation simulation = Simulation.run(scenario, Mutant.NONE);
        assertThat(simulation.properties().stream().map(broken -> shortestTrace(scenario, broken)))
                .isEmpty();
        grants += simulation.grants;
    }

    private static String shortestTrace(SimulatedScenario scenario, Property broken) {
        SimulatedScenario small = Simulation.shrink(scenario, Mutant.NONE, broken);
        return broken + " " + small + "\n" + String.join("\n", Simulation.traceOf(small, Mutant.NONE));
    }

    @Override
    protected void assertCoverage(int tries) {
        assertThat(grants).isGreaterThan(tries);
    }
}
