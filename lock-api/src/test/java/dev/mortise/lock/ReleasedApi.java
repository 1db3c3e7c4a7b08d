package dev.mortise.lock;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;

/**
 * Compares a module's public API with {@code released-api.txt}, a copy of the latest release's {@code public-api.txt},
 * which includes that of earlier releases. The copy lets the check run without git history.
 */
public final class ReleasedApi {
    private ReleasedApi() {}

    static void assertKept(Path module, List<String> current) throws IOException {
        assertThat(breaks(Files.readAllLines(module.resolve("released-api.txt")), current))
                .as("changes to %s that break programs written against the release", module.getFileName())
                .isEmpty();
    }

    /** Both arguments are in the format of {@link PublicApi}. */
    public static List<String> breaks(List<String> released, List<String> current) {
        Set<String> before = PublicApi.withOwners(released);
        Set<String> after = PublicApi.withOwners(current);
        List<String> breaks = new ArrayList<>();
        before.stream()
                .filter(line -> !after.contains(line))
                // A final class may implement further interfaces.
                .filter(line -> !line.contains(": final class implements ")
                        || after.stream().noneMatch(now -> now.startsWith(line + ", ")))
                .forEach(line -> breaks.add("removed or changed: " + line));
        String type = "";
        for (String line : current) {
            if (!line.startsWith("  ")) {
                type = line;
            } else if (before.contains(type) && isAbstract(type, line.strip())) {
                String member = type.substring(0, type.indexOf(':') + 1) + " " + line.strip();
                if (!before.contains(member)) {
                    breaks.add("new abstract method: " + member);
                }
            }
        }
        return breaks;
    }

    private static boolean isAbstract(String type, String member) {
        return type.contains(": interface")
                ? !member.startsWith("default ") && !member.startsWith("static ")
                : member.matches("(protected )?abstract .*");
    }
}
