package dev.mortise.examples;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.RealTime;
import dev.mortise.lock.tck.testing.ServerProcess;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.Statement;
import java.util.List;
import org.junit.jupiter.api.Test;

/** Runs the programs of the README and the tutorial as they are printed. */
@RealTime
class TutorialTest extends Programs {
    @Test
    void theReadmesProgramWritesItsFile() throws Exception {
        save("README.md", 1);
        assertThat(new Terminal("").finish()).containsPattern("token \\d+");
        assertThat(data.resolve("report.txt")).hasContent("done");
    }

    @Test
    void aPausedDepositOverwritesAnotherOnlyWithoutTheFence() throws Exception {
        Path balance = Files.writeString(data.resolve("balance.txt"), "100\n");
        save("docs/tutorial.md", 1);
        Terminal first = new Terminal("10");
        first.awaitBalance(100);
        Terminal second = new Terminal("10");
        first.finish();
        assertThat(second.finish()).contains("The balance is 110.");

        assertThat(pausedDeposit(120)).contains("LeaseLostException");
        assertThat(balance).hasContent("121");

        save("docs/tutorial.md", 2);
        assertThat(pausedDeposit(121)).containsPattern("in thread \"main\" \\S+StaleTokenException");
        assertThat(balance).hasContent("131");
        new Terminal("1").finish();
        assertThat(balance).hasContent("132");
    }

    private void save(String page, int block) throws IOException {
        String text = Files.readString(Path.of("../..", page));
        Files.writeString(
                data.resolve("Main.java"), text.split("```java\n", -1)[block].split("```", 2)[0]);
    }

    private String pausedDeposit(int balance) throws Exception {
        Terminal first = new Terminal("1");
        first.awaitBalance(balance);
        // While SQLite's file is locked here, the holder cannot be stopped in the middle of a renewal.
        try (Connection locked =
                        DriverManager.getConnection("jdbc:sqlite:" + data.resolve("locks.db") + "?busy_timeout=30000");
                Statement statement = locked.createStatement()) {
            statement.execute("BEGIN EXCLUSIVE");
            first.signal("STOP");
        }
        new Terminal("10").finish();
        first.signal("CONT");
        return first.finish();
    }

    private final class Terminal {
        private final Path output = Files.createTempFile(data, "output", null);
        private final Process process;

        Terminal(String amount) throws IOException {
            process = ServerProcess.java(List.of("-Dorg.sqlite.tmpdir=" + data, "Main.java", amount))
                    .directory(data.toFile())
                    .redirectErrorStream(true)
                    .redirectOutput(output.toFile())
                    .start();
            own(() -> process.destroyForcibly().waitFor());
        }

        void awaitBalance(int balance) {
            await().atMost(PATIENCE)
                    .untilAsserted(() -> assertThat(output).content().contains("The balance is " + balance + "."));
        }

        void signal(String name) throws Exception {
            assertThat(new ProcessBuilder("sh", "-c", "kill -" + name + " " + process.pid())
                            .start()
                            .waitFor())
                    .isZero();
        }

        /** Ends the input, which has the effect of Enter, and returns the output. */
        String finish() throws IOException {
            process.getOutputStream().close();
            await().atMost(PATIENCE).until(() -> !process.isAlive());
            return Files.readString(output);
        }
    }
}
