package dev.mortise.lock.tck.testing;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Locale;
import java.util.Optional;

/** Finds the servers that {@code ./verify} installs from conda-forge. */
public final class CondaPrograms {
    private CondaPrograms() {}

    /** Returns the path of a program of {@code mysql} or {@code mongodb}, or fails the test. */
    public static String find(String server, String program) {
        String variable = "MORTISE_TEST_" + server.toUpperCase(Locale.ROOT);
        String cache = environment("XDG_CACHE_HOME").orElse(System.getenv("HOME") + "/.cache");
        Path path = Path.of(environment(variable).orElse(cache + "/mortise-test/" + server), "bin", program);
        if (!Files.isExecutable(path)) {
            throw new AssertionError(path + " is missing. Run ./verify --faults, or set " + variable
                    + " to a folder that has bin/" + program);
        }
        return path.toString();
    }

    private static Optional<String> environment(String name) {
        return Optional.ofNullable(System.getenv(name)).filter(value -> !value.isEmpty());
    }
}
