package dev.mortise.lock.redlock.internal.protocol;

import dev.mortise.lock.redlock.internal.protocol.Simulation.Property;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;

/** The scenarios in Simulated.txt, whose header describes the format. */
final class SimulatedCorpus {
    /**
     * One line of the file.
     *
     * @param name the name of a mutant, or of a hand-written scenario
     * @param property the property that the mutant violates; for other scenarios, the one that even the unchanged
     *     protocol violates, or null
     * @param tries how many random scenarios it took to find this one; 0 if it was written by hand
     */
    record Entry(String name, Property property, long tries, SimulatedScenario scenario) {
        Mutant mutant() {
            for (Mutant mutant : Mutant.values()) {
                if (mutant.name().equals(name)) {
                    return mutant;
                }
            }
            return Mutant.NONE;
        }

        /** Returns the property that no protocol could keep in this scenario, or null. */
        Property inherent() {
            return mutant() == Mutant.NONE ? property : null;
        }
    }

    static final List<Entry> ALL = read();

    /** The distinct scenarios. The generator mutates them, because they are close to violations. */
    static final List<SimulatedScenario> NEAR =
            ALL.stream().map(Entry::scenario).distinct().toList();

    private SimulatedCorpus() {}

    private static List<Entry> read() {
        try (InputStream in = SimulatedCorpus.class.getResourceAsStream("Simulated.txt")) {
            List<Entry> all = new ArrayList<>();
            for (String line : new String(in.readAllBytes(), StandardCharsets.UTF_8).split("\n", -1)) {
                if (!line.isBlank() && !line.startsWith("#")) {
                    String[] words = line.split(" ", 4);
                    all.add(new Entry(
                            words[0],
                            words[1].equals("-") ? null : Property.valueOf(words[1]),
                            Long.parseLong(words[2]),
                            SimulatedScenario.parse(words[3])));
                }
            }
            return List.copyOf(all);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
