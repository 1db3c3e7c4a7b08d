package dev.mortise.examples;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.ChildJvm;
import dev.mortise.lock.InCi;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.etcd.EtcdServer;
import dev.mortise.lock.tck.Faults;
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
@Thorough
@InCi("the README's programs")
class TutorialTest extends Programs {
    @Test
    void theReadmesFirstLinesTakeALock() throws Exception {
        Files.writeString(
                data.resolve("Main.java"), """
                import dev.mortise.lock.*;
                class Main { public static void main(String[] args) throws Exception { %s } }
                """.formatted(block("README.md", 1).replace("redis://localhost", redis())));
        assertThat(finish(run(""))).containsPattern("Its token is \\d+");
    }

    @Test
    void theReadmesProgramWritesItsFile() throws Exception {
        save("README.md", 4);
        assertThat(finish(run(""))).containsPattern("token \\d+");
        assertThat(data.resolve("report.txt")).hasContent("done");
    }

    @Test
    void theReadmesStoresAreChosenAndItsKitCompiles() throws Exception {
        String stores = block("README.md", 2)
                .replace("redis://localhost", redis())
                .replace(
                        "etcd://localhost",
                        "etcd://127.0.0.1:" + own(new EtcdServer()).port());
        // MyBackend and deleteLock are the reader's own. ProxiedStoreTest runs this sample.
        String tck = block("README.md", 3).replaceFirst("\\{", "{ void deleteLock(String name) {}");
        Files.writeString(data.resolve("Main.java"), """
                import dev.mortise.lock.*;
                import dev.mortise.lock.spi.*;
                import dev.mortise.lock.tck.*;
                import java.time.Duration;
                import java.util.Collection;
                class Main { public static void main(String[] args) throws Exception { %s } }
                record MyBackend(int port, BackendContext context) implements LockBackend {
                    public Guarantees guarantees() { return null; }
                    public Attempt acquire(Claim claim, Duration patience) { return null; }
                    public Renewal renew(Collection<Grant> grants) { return null; }
                    public boolean release(Claim claim) { return false; }
                    public void close() {}
                }
                %s""".formatted(stores, tck));
        assertThat(finish(run(""))).contains("in Redis", "in etcd");
    }

    @Test
    void aPausedDepositOverwritesAnotherOnlyWithoutTheFence() throws Exception {
        Path balance = Files.writeString(data.resolve("balance.txt"), "100\n");
        save("docs/tutorial.md", 1);
        ChildJvm first = run("10");
        awaitBalance(first, 100);
        ChildJvm second = run("10");
        finish(first);
        assertThat(finish(second)).contains("The balance is 110.");

        assertThat(pausedDeposit(120)).contains("LeaseLostException");
        assertThat(balance).hasContent("121");

        save("docs/tutorial.md", 2);
        assertThat(pausedDeposit(121)).containsPattern("in thread \"main\" \\S+StaleTokenException");
        assertThat(balance).hasContent("131");
        finish(run("1"));
        assertThat(balance).hasContent("132");
    }

    private void save(String page, int block) throws IOException {
        Files.writeString(data.resolve("Main.java"), block(page, block));
    }

    private static String block(String page, int number) throws IOException {
        return Files.readString(Path.of("../..", page))
                .split("```java\n", -1)[number]
                .split("```", 2)[0];
    }

    private String pausedDeposit(int balance) throws Exception {
        ChildJvm first = run("1");
        awaitBalance(first, balance);
        // While SQLite's file is locked here, the holder cannot be stopped in the middle of a renewal.
        try (Connection locked =
                        DriverManager.getConnection("jdbc:sqlite:" + data.resolve("locks.db") + "?busy_timeout=30000");
                Statement statement = locked.createStatement()) {
            statement.execute("BEGIN EXCLUSIVE");
            Faults.signal("STOP", first.pid());
        }
        finish(run("10"));
        Faults.signal("CONT", first.pid());
        return finish(first);
    }

    private ChildJvm run(String amount) throws IOException {
        ProcessBuilder java = ServerProcess.java(List.of("-Dorg.sqlite.tmpdir=" + data, "Main.java", amount));
        return own(new ChildJvm(java.directory(data.toFile())));
    }

    private static void awaitBalance(ChildJvm program, int balance) {
        await().atMost(PATIENCE)
                .untilAsserted(() -> assertThat(program.output()).contains("The balance is " + balance + "."));
    }

    /** Ends the input, which has the effect of Enter, and returns the output. */
    private static String finish(ChildJvm program) throws IOException {
        program.finish(PATIENCE);
        return program.output();
    }
}
