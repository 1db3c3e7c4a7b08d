package dev.mortise.lock.mongodb;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;

class GuideTest {
    @Test
    void theAuthorsGuideQuotesThisModule() throws IOException {
        StringBuilder sources = new StringBuilder();
        try (var files = Files.newDirectoryStream(Path.of("src/main/java/dev/mortise/lock/mongodb"))) {
            for (Path file : files) {
                sources.append(Files.readString(file).replaceAll("\\s", ""));
            }
        }
        assertThat(Pattern.compile("```java\n(?!package)(.*?)```", Pattern.DOTALL)
                        .matcher(Files.readString(Path.of("../lock-tck/README.md")))
                        .results()
                        .map(block -> block.group(1).replaceAll("\\s", "")))
                .isNotEmpty()
                .allMatch(block -> sources.indexOf(block) >= 0);
    }
}
