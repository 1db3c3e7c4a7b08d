package dev.mortise.lock.zookeeper;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.mortise.lock.LockClient;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.QuietLog;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;

/** A server without multi-reads would grant locks, and fail each renewal. */
@ExtendWith(QuietLog.class)
class OldServerTest {
    @Test
    void aServerBefore36IsRefusedAtConnect() {
        try (ZooKeeperServer server = ZooKeeperServer.ofRelease(Path.of("target/refused-zookeeper"))) {
            assertThat(server.version()).startsWith("3.5.");
            assertThatThrownBy(() -> LockClient.connect("zookeeper://" + server.connectString() + "?call-timeout=7s"))
                    .isInstanceOfSatisfying(
                            LockStoreException.class,
                            e -> assertThat(e.isTransient()).isFalse())
                    .hasMessageContaining("3.6 or later");
        }
    }
}
