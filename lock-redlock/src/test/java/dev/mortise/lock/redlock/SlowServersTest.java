package dev.mortise.lock.redlock;

import static java.time.Duration.ofMillis;
import static java.time.Duration.ofSeconds;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.Lease;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.QuietLog;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.tck.TcpProxy;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.redisson.Redisson;
import org.redisson.api.RedissonClient;
import org.redisson.config.Config;

/** Servers whose responses take longer than the node timeout of 500 ms are slow, not dead, over either transport. */
@Thorough
@ExtendWith(QuietLog.class)
class SlowServersTest {
    private final Deployment three = new Deployment(3);
    private final List<RedissonClient> clients = new ArrayList<>();

    @AfterEach
    void close() {
        clients.forEach(RedissonClient::shutdown);
        three.close();
    }

    private LockBackend overRedisson() {
        for (TcpProxy proxy : three.proxies) {
            Config config = new Config();
            config.useSingleServer()
                    .setAddress("redis://127.0.0.1:" + proxy.port())
                    .setRetryAttempts(0);
            clients.add(Redisson.create(config));
        }
        return RedlockLocks.over(clients);
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void aLeaseIsRenewedAndTriesAreGranted(boolean ownClients) throws Exception {
        RedlockLocks.initialise(three.text(), Map.of());
        try (LockClient client =
                        ownClients ? LockClient.builder(overRedisson()).build() : LockClient.connect(three.text());
                Lease lease = client.lock("held").withLease(ofSeconds(15)).acquire()) {
            three.proxies.forEach(proxy -> proxy.delayReplies(ofMillis(600)));
            await().until(() -> lease.remaining().toSeconds() < 11);
            await().atMost(ofSeconds(60))
                    .until(() -> !lease.isHeld() || lease.remaining().toSeconds() >= 11);
            lease.ensureHeld();
            for (int i = 0; i < 3; i++) {
                assertThat(client.lock("n" + i).tryRun(held -> {})).isTrue();
            }

            three.proxies.forEach(proxy -> proxy.replies(TcpProxy.Mode.HOLD));
            assertThatThrownBy(client.lock("silent")::tryAcquire).isInstanceOf(LockStoreException.class);
            three.proxies.forEach(TcpProxy::heal);
        }
    }
}
