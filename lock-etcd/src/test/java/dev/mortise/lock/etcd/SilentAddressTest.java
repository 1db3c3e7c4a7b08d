package dev.mortise.lock.etcd;

import static java.time.Duration.ofMinutes;
import static java.time.Duration.ofSeconds;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.ChildJvm;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.Ports;
import dev.mortise.lock.Thorough;
import java.io.File;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** After an outage, the first address of a name accepts connections but stays silent, as that of a frozen member does. */
@Thorough
class SilentAddressTest {
    /** Our dependency management does not reach users, who get jetcd's version of gRPC. */
    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void theClientRecoversThroughTheSecondAddress(boolean hasJetcdsGrpc, @TempDir Path folder) throws Exception {
        Path hosts = Files.writeString(folder.resolve("hosts"), "127.0.0.1 members localhost\n127.0.0.2 members\n");
        String classPath = (hasJetcdsGrpc ? "target/jetcd-grpc/*" + File.pathSeparator : "") + ChildJvm.CLASS_PATH;
        try (ChildJvm test =
                ChildJvm.start(List.of("-Djdk.net.hosts.file=" + hosts, "-cp", classPath), SilentAddressTest.class)) {
            assertThat(test.finish(ofMinutes(3))).as(test::output).isZero();
        }
    }

    /** Needs a JVM of its own for the hosts file. */
    public static void main(String[] arguments) throws Exception {
        int port = Ports.free();
        try (EtcdServer server = new EtcdServer();
                Balancer first = new Balancer("127.0.0.1", port, server.port());
                LockClient client = LockClient.connect("etcd://members:" + port)) {
            first.close();
            for (int i = 0; i < 3; i++) {
                assertThatThrownBy(() -> client.holder("a")).isInstanceOf(LockStoreException.class);
            }
            try (ServerSocket silent = new ServerSocket(port, 50, InetAddress.getByName("127.0.0.1"));
                    Balancer second = new Balancer("127.0.0.2", port, server.port())) {
                assertThat(client.lock("a").tryRun(ofSeconds(15), _ -> {})).isTrue();

                int connections = second.connections.get();
                await().during(ofSeconds(4)).until(() -> client.holder("a").isEmpty());
                assertThat(second.connections).as("a connection in use stays").hasValue(connections);
            }
        }
    }
}
