package dev.mortise.lock.cli;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.InMemoryBackend;
import dev.mortise.lock.Slow;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.BackendProvider;
import dev.mortise.lock.spi.Guarantees;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.Option;
import dev.mortise.lock.spi.Providers;
import dev.mortise.lock.spi.StoreUri;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.jar.JarEntry;
import java.util.jar.JarOutputStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The {@code ./mortise} script, with a backend that is not part of its build. */
@Slow("builds the command line with Maven")
class LauncherTest {
    @TempDir
    private Path folder;

    /** An author's backend. It delegates to SQLite, so that client processes share its locks. */
    public static final class Outside implements BackendProvider {
        @Override
        public Map<String, Guarantees> schemes() {
            return Map.of("outside", new InMemoryBackend().guarantees());
        }

        @Override
        public List<Option<?>> options() {
            return List.of();
        }

        @Override
        public LockBackend open(StoreUri uri, BackendContext context) {
            return Providers.find()
                    .open(
                            StoreUri.parse("jdbc:sqlite:" + Path.of("locks.db").toAbsolutePath(), Map.of()),
                            List.of(),
                            context);
        }
    }

    @Test
    void tckLoadsJarsFromClasspath() throws Exception {
        Path lib = Files.createDirectory(folder.resolve("my lib"));
        String type = Outside.class.getName().replace('.', '/') + ".class";
        try (JarOutputStream jar = new JarOutputStream(Files.newOutputStream(lib.resolve("outside.jar")));
                InputStream bytes = Outside.class.getResourceAsStream("/" + type)) {
            jar.putNextEntry(new JarEntry(type));
            bytes.transferTo(jar);
            jar.putNextEntry(new JarEntry("META-INF/services/" + BackendProvider.class.getName()));
            jar.write(Outside.class.getName().getBytes(StandardCharsets.UTF_8));
        }
        try (Processes processes = new Processes()) {
            Mortise without = tck(processes, "");
            assertThat(without.exit()).as(without.err()).isEqualTo(64);
            assertThat(without.err()).contains("no store for the scheme outside", "CLASSPATH");

            Mortise with = tck(processes, "my lib/*");
            assertThat(with.exit()).as(with.err() + with.out()).isZero();
            assertThat(Files.readString(folder.resolve("mortise-tck/report.json")))
                    .contains(Outside.class.getName(), "\"generatedScenarios\": 3,")
                    .containsPattern("\"generatedSchedules\": [1-9]");
        }
    }

    private Mortise tck(Processes processes, String classpath) throws Exception {
        String script = Path.of("..", "mortise").toAbsolutePath().toString();
        ProcessBuilder builder =
                processes.track(new ProcessBuilder(script, "tck", "outside://here", "--scenarios", "3"));
        builder.directory(folder.toFile()).environment().put("CLASSPATH", classpath);
        Mortise run = Mortise.start(folder, builder);
        assertThat(run.process.waitFor(8, TimeUnit.MINUTES)).as(run::err).isTrue();
        return run;
    }
}
