package dev.mortise.lock.etcd;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.Burst;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.Thorough;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

/** One pause of a healthy server is no overload. */
@Thorough
class PauseTest {
    @Test
    void aPauseOfUnderHalfTheCallTimeoutFailsNoCall() throws Exception {
        try (EtcdServer server = new EtcdServer();
                LockClient client = LockClient.connect("etcd://127.0.0.1:" + server.port() + "?call-timeout=7s")) {
            assertThat(new Burst(client, 200).failures()).isZero();
            server.freeze();
            Burst burst = new Burst(client, 200);
            TimeUnit.MILLISECONDS.sleep(3_450);
            server.resume();
            assertThat(burst.failures()).isZero();
        }
    }
}
