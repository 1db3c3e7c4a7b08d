package dev.mortise.lock.cli;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.ChangedBackend;
import dev.mortise.lock.InMemoryBackend;
import dev.mortise.lock.cli.console.Failure;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.BackendProvider;
import dev.mortise.lock.spi.Guarantees;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.Option;
import dev.mortise.lock.spi.StoreUri;
import java.io.File;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** The commands on a third party's backend that does not implement {@code holder}. */
class WithoutHolderTest extends CommandTest {
    public static final class Provider implements BackendProvider {
        @Override
        public Map<String, Guarantees> schemes() {
            return Map.of("blind", new InMemoryBackend().guarantees());
        }

        @Override
        public List<Option<?>> options() {
            return List.of();
        }

        @Override
        public LockBackend open(StoreUri uri, BackendContext context) {
            return ChangedBackend.withoutHolder(new InMemoryBackend());
        }
    }

    private Mortise start(String... arguments) throws Exception {
        Path backend = folder.resolve("backend");
        Path services = Files.createDirectories(backend.resolve("META-INF/services"));
        Files.writeString(services.resolve(BackendProvider.class.getName()), Provider.class.getName());
        ProcessBuilder builder = Mortise.builder(processes, folder, arguments);
        int classPath = builder.command().indexOf("-cp") + 1;
        builder.command().set(classPath, builder.command().get(classPath) + File.pathSeparator + backend);
        builder.environment().put("MORTISE_STORE", "blind://localhost");
        return Mortise.start(folder, builder);
    }

    @ParameterizedTest
    @ValueSource(strings = {"status", "break"})
    void noCommandSaysThatTheLockIsFree(String command) throws Exception {
        Mortise run = start(command, "job");
        assertThat(run.exit()).as(run.err()).isEqualTo(Failure.UNAVAILABLE);
        assertThat(run.err()).contains("lacks holder()");
        assertThat(run.out()).isEmpty();
    }

    @Test
    void runStillStartsItsCommand() throws Exception {
        Mortise run = start("run", "job", "--", "echo", "ran");
        assertThat(run.exit()).as(run.err()).isZero();
        assertThat(run.out()).isEqualTo("ran\n");
    }
}
