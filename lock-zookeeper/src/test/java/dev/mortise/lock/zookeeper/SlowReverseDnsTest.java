package dev.mortise.lock.zookeeper;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.ChildJvm;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.Ports;
import dev.mortise.lock.Thorough;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.apache.zookeeper.ZooKeeper;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The client's hosts file is a pipe without a writer, so each lookup hangs, and no DNS server is asked. */
@Thorough
class SlowReverseDnsTest {
    private static final String REMEDY = "-Dzookeeper.sasl.client=false";

    @AutoClose
    private static final ZooKeeperServer SERVER = new ZooKeeperServer();

    @TempDir
    private Path folder;

    private String connect(int port, String callTimeout, String saslOption) throws Exception {
        Path hosts = Files.writeString(folder.resolve("hosts"), "127.0.0.1 localhost\n");
        String uri = "zookeeper://127.0.0.1:" + port + "?label=test&call-timeout=" + callTimeout;
        try (ChildJvm application =
                ChildJvm.start(List.of("-Djdk.net.hosts.file=" + hosts, saslOption), Application.class, uri)) {
            application.finish(Duration.ofMinutes(1));
            return application.output();
        }
    }

    @Test
    void theErrorNamesReverseDnsAndTheRemedy() throws Exception {
        assertThat(connect(SERVER.port(), "3s", "-Dzookeeper.sasl.client=true"))
                .contains("failed: ", "tls=true", "reverse DNS", REMEDY);
    }

    @Test
    void theRemedyWorks() throws Exception {
        assertThat(connect(SERVER.port(), "7s", REMEDY)).contains("locked: true");
    }

    @Test
    void aRefusedConnectionIsNotBlamedOnDns() throws Exception {
        assertThat(connect(Ports.free(), "1s", "-Dzookeeper.sasl.client=true"))
                .contains("failed: ", "refused")
                .doesNotContain("reverse DNS");
    }

    static final class Application {
        public static void main(String[] arguments) throws Exception {
            // This class looks up the name of its own machine once, for its log.
            Class.forName(ZooKeeper.class.getName());
            Path hosts = Path.of(System.getProperty("jdk.net.hosts.file"));
            Files.delete(hosts);
            assertThat(new ProcessBuilder("mkfifo", hosts.toString()).start().waitFor())
                    .isZero();
            try (LockClient client = LockClient.connect(arguments[0])) {
                System.out.println("locked: " + client.lock("a").tryRun(Duration.ofSeconds(30), lease -> {}));
            } catch (LockStoreException e) {
                System.out.println("failed: " + e.getMessage());
            }
        }
    }
}
