package dev.mortise.lock;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;

/** Users configure loggers by name, so a name must not follow its class's package. */
class LoggerNamesTest {
    private static final Path SOURCES = Path.of("src/main/java/dev/mortise/lock");
    private static final Pattern LOGGER = Pattern.compile("getLogger\\(\\s*\"?([^\")]*)");

    @Test
    void theEngineAndTheRecipesUseExactlyTheDocumentedNames() throws IOException {
        Set<String> names = new HashSet<>();
        for (String folder : List.of(".", "internal/engine", "internal/recipe")) {
            try (DirectoryStream<Path> files = Files.newDirectoryStream(SOURCES.resolve(folder), "*.java")) {
                for (Path file : files) {
                    LOGGER.matcher(Files.readString(file)).results().forEach(call -> names.add(call.group(1)));
                }
            }
        }
        String documented = Files.readString(Path.of("../docs/monitoring.md"));
        assertThat(names)
                .containsExactlyInAnyOrder("dev.mortise.lock", "dev.mortise.lock.leases", "dev.mortise.lock.election")
                .allMatch(name -> documented.contains("| `" + name + "` |"));
    }
}
