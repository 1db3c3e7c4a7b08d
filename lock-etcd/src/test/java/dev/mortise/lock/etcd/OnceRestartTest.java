package dev.mortise.lock.etcd;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.LockClient;
import dev.mortise.lock.Once;
import dev.mortise.lock.Outcome;
import dev.mortise.lock.Thorough;
import java.time.Duration;
import java.time.Instant;
import org.junit.jupiter.api.Test;

@Thorough
class OnceRestartTest {
    @Test
    void aRestartDoesNotStartTheMemoryAgain() throws Exception {
        Duration memory = Duration.ofSeconds(8);
        Duration patience = Duration.ofMinutes(1);
        try (EtcdServer server = new EtcdServer();
                LockClient locks = LockClient.connect("etcd://127.0.0.1:" + server.port())) {
            Once event = locks.once("event", memory);
            assertThat(event.run(lease -> {})).isEqualTo(Outcome.RAN);
            Instant forgotten = Instant.now().plus(memory).plusSeconds(1);
            assertThat(event.run(lease -> {})).isEqualTo(Outcome.ALREADY_DONE);
            server.kill();
            await().atMost(patience).until(() -> Instant.now().isAfter(forgotten));
            server.start();
            assertThat(event.run(patience, lease -> {})).isEqualTo(Outcome.RAN);
        }
    }
}
