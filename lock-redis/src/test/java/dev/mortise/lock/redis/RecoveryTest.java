package dev.mortise.lock.redis;

import static java.time.Duration.ofMillis;
import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.Burst;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.QuietLog;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.tck.TcpProxy;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;

/** What adapts to an outage does not outlast it. */
@Thorough
@ExtendWith(QuietLog.class)
class RecoveryTest {
    @Test
    void anIdleClientServesABurstOnADistantServerAsBeforeAnOutage() throws Exception {
        try (RedisServer server = new RedisServer();
                TcpProxy link = new TcpProxy(server.port());
                LockClient client = LockClient.connect("redis://127.0.0.1:" + link.port())) {
            assertThat(new Burst(client, 400).failures()).isZero();

            link.replies(TcpProxy.Mode.HOLD);
            List<Burst> light = new ArrayList<>();
            for (int i = 0; i < 40; i++) {
                light.add(new Burst(client, 1));
                TimeUnit.MILLISECONDS.sleep(125);
            }
            for (Burst call : light) {
                assertThat(call.failures()).isOne();
            }
            link.heal();
            TimeUnit.MILLISECONDS.sleep(6_100); // Two idle call timeouts.

            link.delayReplies(ofMillis(200));
            assertThat(new Burst(client, 400).failures()).isZero();
        }
    }
}
