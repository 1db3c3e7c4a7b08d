package dev.mortise.lock.etcd;

import static java.time.Duration.ofMinutes;
import static java.time.Duration.ofSeconds;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.ChildJvm;
import dev.mortise.lock.Lease;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.Ports;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.tck.TcpProxy;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** One name has an address for each member, as a headless Kubernetes Service has. */
@Thorough
class SeveralAddressesTest {
    @Test
    void aClientLeavesTheFirstAddressAfterAnErrorButNotAfterAPause(@TempDir Path folder) throws Exception {
        Path hosts = Files.writeString(folder.resolve("hosts"), "127.0.0.1 members localhost\n127.0.0.2 members\n");
        try (ChildJvm test = ChildJvm.start(List.of("-Djdk.net.hosts.file=" + hosts), SeveralAddressesTest.class)) {
            assertThat(test.finish(ofMinutes(3))).as(test::output).isZero();
        }
    }

    /** Needs a JVM of its own for the hosts file. */
    public static void main(String[] arguments) throws Exception {
        try (EtcdCluster cluster = new EtcdCluster(3)) {
            int leader = cluster.leader();
            int follower = (leader + 1) % 3;
            int port = Ports.free();
            try (TcpProxy link = new TcpProxy(cluster.member(follower).port());
                    Balancer first = new Balancer("127.0.0.1", port, link.port());
                    Balancer second = new Balancer(
                            "127.0.0.2", port, cluster.member(leader).port());
                    LockClient client = LockClient.connect("etcd://members:" + port)) {
                for (int i = 0; i < 5; i++) {
                    link.dropSilently(System.nanoTime() - ofMinutes(5).toNanos());
                    assertThat(client.holder("a")).isEmpty();
                }
                assertThat(first.connections).hasValueGreaterThan(5);
                assertThat(second.connections).hasValue(0);

                try (Lease lease = client.lock("a").acquire()) {
                    cluster.cutOff(follower);
                    await().atMost(ofSeconds(25))
                            .ignoreExceptions()
                            .until(() -> client.holder("a").isPresent());
                    assertThat(lease.release()).isTrue();
                }
            }
        }
    }
}
