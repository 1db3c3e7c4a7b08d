package dev.mortise.lock.cli;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.io.TempDir;

/** Base of the tests that run {@code mortise} with its default store in a temporary folder. */
public abstract class CommandTest {
    protected final Processes processes = new Processes();

    @TempDir
    protected Path folder;

    @AfterEach
    void stop() {
        processes.close();
    }

    protected Mortise ends(int code, String... arguments) throws Exception {
        Mortise run = Mortise.start(processes, folder, arguments);
        assertThat(run.exit()).as(run.err()).isEqualTo(code);
        return run;
    }
}
