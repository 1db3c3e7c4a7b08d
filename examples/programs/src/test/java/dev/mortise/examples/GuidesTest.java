package dev.mortise.examples;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.InMemoryBackend;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.ThreadLock;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** Every Java block in the guides is code that the build compiles. The tests here are those without a program. */
class GuidesTest {
    private static final Pattern JAVA_BLOCK = Pattern.compile("```java\n(.*?)```", Pattern.DOTALL);

    private final LockClient locks = LockClient.builder(new InMemoryBackend()).build();
    private final List<Long> ledger = new ArrayList<>();

    @AfterEach
    void close() {
        locks.close();
    }

    private static List<Path> files(String folder) throws IOException {
        try (Stream<Path> files = Files.walk(Path.of(folder))) {
            return files.filter(Files::isRegularFile).toList();
        }
    }

    private static String withoutSpaces(String code) {
        return code.replaceAll("\\s", "");
    }

    @Test
    void theGuidesQuoteCompiledCode() throws IOException {
        StringBuilder sources = new StringBuilder();
        for (String folder : List.of("src", "../spring-boot/src", "../existing-lock/src")) {
            for (Path source : files(folder)) {
                sources.append(withoutSpaces(Files.readString(source)));
            }
        }
        List<Path> guides = new ArrayList<>(files("../../docs/guides"));
        guides.removeIf(file -> !file.toString().endsWith(".md"));
        assertThat(guides).isNotEmpty();
        guides.add(Path.of("../../docs/spring.md"));
        for (Path guide : guides) {
            assertThat(JAVA_BLOCK.matcher(Files.readString(guide)).results().map(block -> block.group(1)))
                    .as(guide.toString())
                    .isNotEmpty()
                    .allMatch(block -> sources.indexOf(withoutSpaces(block)) >= 0);
        }
    }

    @Test
    void interval() throws Exception {
        for (int server = 0; server < 3; server++) {
            boolean ran =
                    locks.lock("refresh").tryRunAtMostEvery(Duration.ofMinutes(55), lease -> ledger.add(lease.token()));
            assertThat(ran).isEqualTo(server == 0);
        }
    }

    @Test
    void reentrantLock() {
        ThreadLock lock = locks.lock("invoice-42").asLock();
        lock.lock();
        try {
            ledger.add(lock.lease().token());
        } finally {
            lock.unlock();
        }
        assertThat(ledger).hasSize(1);
        assertThat(locks.holder("invoice-42")).isEmpty();
    }

    @Test
    void permits() throws Exception {
        List<String> exports = new ArrayList<>();
        locks.permits("export", 3).run(lease -> exports.add(lease.name()));
        assertThat(exports).singleElement().asString().matches("export#permit-[012]");
    }
}
