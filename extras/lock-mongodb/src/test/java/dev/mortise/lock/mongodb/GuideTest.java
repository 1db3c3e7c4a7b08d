package dev.mortise.lock.mongodb;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Pattern;
import javax.tools.ToolProvider;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class GuideTest {
    @Test
    void itsStoreCompiles(@TempDir Path folder) throws IOException {
        String guide = Files.readString(Path.of("../../lock-tck/README.md"));
        String block = guide.substring(guide.lastIndexOf("package my;")).split("```", 2)[0];
        Path source = Files.writeString(folder.resolve("MyBackendTest.java"), block);
        assertThat(block).contains("MongoProvider");
        assertThat(ToolProvider.getSystemJavaCompiler().run(null, null, null, "-proc:none", source.toString()))
                .isZero();
    }

    @Test
    void theModuleCompilesWithoutCombining(@TempDir Path folder) throws IOException {
        List<String> arguments = new ArrayList<>(List.of("-proc:none"));
        try (var files = Files.newDirectoryStream(Path.of("src/main/java/dev/mortise/lock/mongodb"))) {
            for (Path file : files) {
                String source = Files.readString(file).replace("new CombiningBackend", "new MongoBackend");
                if (!file.endsWith("CombiningBackend.java")) {
                    assertThat(source).doesNotContain("CombiningBackend");
                    arguments.add(Files.writeString(folder.resolve(file.getFileName()), source)
                            .toString());
                }
            }
        }
        assertThat(ToolProvider.getSystemJavaCompiler().run(null, null, null, arguments.toArray(String[]::new)))
                .isZero();
    }

    @Test
    void theAuthorsGuideQuotesThisModule() throws IOException {
        StringBuilder sources = new StringBuilder();
        try (var files = Files.newDirectoryStream(Path.of("src/main/java/dev/mortise/lock/mongodb"))) {
            for (Path file : files) {
                sources.append(Files.readString(file).replaceAll("\\s", ""));
            }
        }
        assertThat(Pattern.compile("```java\n(?!package)(.*?)```", Pattern.DOTALL)
                        .matcher(Files.readString(Path.of("../../lock-tck/README.md")))
                        .results()
                        .map(block -> block.group(1).replaceAll("\\s", "")))
                .isNotEmpty()
                .allMatch(block -> sources.indexOf(block) >= 0);
    }
}
