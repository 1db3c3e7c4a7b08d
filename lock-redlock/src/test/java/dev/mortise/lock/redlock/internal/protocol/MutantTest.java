package dev.mortise.lock.redlock.internal.protocol;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.Thorough;
import dev.mortise.lock.redlock.internal.protocol.SimulatedScenario.Faults;
import dev.mortise.lock.redlock.internal.protocol.Simulation.Property;
import java.util.EnumSet;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** Checks that the simulation finds bugs: each mutant must violate the expected property. */
class MutantTest {
    private static final int SEEDS = 20_000;

    /** Each mutant is caught by its own scenario in the corpus. */
    @Test
    void areCaught() {
        Set<Mutant> uncaught = EnumSet.complementOf(EnumSet.of(Mutant.NONE));
        System.out.println("| mutant | caught by | after scenarios | shrunk to |");
        System.out.println("|---|---|---|---|");
        for (SimulatedCorpus.Entry entry : SimulatedCorpus.ALL) {
            Mutant mutant = entry.mutant();
            if (mutant != Mutant.NONE) {
                assertThat(Simulation.run(entry.scenario(), mutant).properties())
                        .as("%s in %s", mutant, entry.scenario())
                        .contains(entry.property());
                uncaught.remove(mutant);
                System.out.println("| " + mutant + " | " + entry.property() + " | "
                        + (entry.tries() == 0 ? "by hand" : entry.tries()) + " | `" + entry.scenario() + "` |");
            }
        }
        assertThat(uncaught).isEmpty();
    }

    /** Generated scenarios find each mutant too. Prints a line for the corpus. */
    @ParameterizedTest
    @EnumSource(mode = EnumSource.Mode.EXCLUDE, names = "NONE")
    @Thorough("tests the generator; areCaught covers every mutant")
    void areFoundByGeneratedScenarios(Mutant mutant) {
        for (long seed = 1; seed <= SEEDS; seed++) {
            for (Faults faults : Faults.values()) {
                SimulatedScenario scenario = SimulatedScenario.of(seed, faults, 3, SimulatedCorpus.NEAR);
                Set<Property> broken = Simulation.run(scenario, mutant).properties();
                for (Property property : broken) {
                    System.out.println(
                            mutant + " " + property + " " + seed + " " + Simulation.shrink(scenario, mutant, property));
                }
                if (!broken.isEmpty()) {
                    return;
                }
            }
        }
        throw new AssertionError(mutant + " was not found with " + SEEDS + " seeds");
    }
}
