package dev.mortise.lock.redlock;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.Holds;
import dev.mortise.lock.Holds.Hold;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.redis.RedisServer;
import dev.mortise.lock.redlock.internal.protocol.Regain;
import dev.mortise.lock.spi.LockBackend;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** A live lease regains the servers that lack its key, but an ended lease is not revived. */
@Thorough
class RegainTest {
    private static final Duration LEASE = Duration.ofSeconds(30);

    private final Deployment three = new Deployment(3);
    private final Holds holds = new Holds();
    private LockBackend client;

    @BeforeEach
    void open() {
        three.initialise();
        client = three.client();
    }

    @AfterEach
    void close() {
        three.close();
    }

    private boolean has(int server, Hold hold) {
        return (hold.claim.owner() + " " + hold.token)
                .equals(three.servers.get(server).ask("GET", Deployment.lockKey(hold.claim.name())));
    }

    private Hold everywhere() throws InterruptedException {
        Hold hold = holds.sure(client, "x", LEASE);
        await().until(() -> three.isEverywhere("x"));
        return hold;
    }

    /** A losing rival holds one server when the lock is granted, and leaves a larger fence there. */
    @ParameterizedTest
    @ValueSource(ints = {0, 1, 2})
    void contendedLeaseSurvivesTheLossOfAnotherServer(int contended) throws Exception {
        RedisServer server = three.servers.get(contended);
        server.ask("SET", Deployment.lockKey("x"), "loser 1", "PX", "30000");
        Hold hold = holds.sure(client, "x", LEASE);
        server.ask("SET", Deployment.fenceKey("x"), String.valueOf(hold.token + 5_000_000));
        server.ask("DEL", Deployment.lockKey("x"));
        await().until(() -> has(contended, hold));
        three.servers.get((contended + 1) % 3).kill();
        assertThat(holds.renew(client, hold)).isTrue();
        assertThat(holds.release(client, hold)).isTrue();
        assertThat(server.ask("EXISTS", Deployment.lockKey("x"))).isEqualTo(0L);
    }

    @Test
    void claimThatAMajorityLacksStaysEnded() throws Exception {
        Hold hold = everywhere();
        three.servers.subList(0, 2).forEach(server -> server.ask("DEL", Deployment.lockKey("x")));
        await().during(Duration.ofSeconds(1))
                .untilAsserted(() ->
                        assertThat(client.renew(List.of(hold.grant)).ended()).containsExactly(hold.grant));
    }

    @Test
    void lostRegainIsRetriedAfterTheNextRenewal() throws Exception {
        Hold hold = everywhere();
        three.servers.get(0).ask("DEL", Deployment.lockKey("x"));
        var lost = three.proxies.get(0).loseReplyTo(request -> request.contains(Script.REGAIN.sha()));
        await().until(() -> holds.renew(client, hold) && has(0, hold));
        assertThat(lost.getAsBoolean()).isTrue();
    }

    @Test
    void releaseDuringARegainLeavesNothing() throws Exception {
        for (int i = 0; i < 40; i++) {
            Hold hold = everywhere();
            three.servers.get(i % 3).ask("DEL", Deployment.lockKey("x"));
            assertThat(holds.renew(client, hold)).isTrue();
            long at = System.nanoTime() + Regain.DELAY_NANOS + i * 300_000L;
            while (System.nanoTime() - at < 0) {
                Thread.onSpinWait();
            }
            assertThat(holds.release(client, hold)).isTrue();
            await().pollInterval(Duration.ofMillis(5)).until(() -> !three.isSomewhere("x"));
        }
    }
}
