package dev.mortise.lock.redlock;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.DistributedLock;
import dev.mortise.lock.Holds;
import dev.mortise.lock.Holds.Hold;
import dev.mortise.lock.Lease;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.redis.RedisServer;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.Renewal;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * An unusable minority gets no vote and blocks no client. An unusable majority causes an error that names the remedy.
 */
@Thorough
class UnusableServerTest {
    private static final Duration LEASE = Duration.ofSeconds(20);

    private final long begun = System.nanoTime();
    private final Deployment three = new Deployment(3);
    private final Holds holds = new Holds();

    @AfterEach
    void close() {
        three.close();
    }

    private static void configure(RedisServer server, String commands) {
        for (String command : commands.split(";", -1)) {
            server.ask(command.split(" ", -1));
        }
    }

    @ParameterizedTest
    @CsvSource({
        "CONFIG SET maxmemory-policy volatile-lru;CONFIG SET maxmemory 1gb, accept-eviction=true",
        "CONFIG SET replica-read-only no;REPLICAOF 127.0.0.1 0, not a master",
        "ACL SETUSER default -info, INFO failed",
        "ACL SETUSER default -time, TIME failed",
        "ACL SETUSER default -evalsha, evalsha",
        "CONFIG SET requirepass other, NOAUTH"
    })
    void misconfiguredServers(String commands, String says) throws Exception {
        three.initialise();
        configure(three.servers.get(0), commands);
        LockBackend client = three.client();
        holds.sure(client, "x", LEASE);
        three.servers.get(1).kill();
        assertThatThrownBy(() -> holds.take(client, "y", LEASE)).hasMessageContaining(says);
        configure(three.servers.get(2), commands);
        assertThatThrownBy(three::client).isInstanceOf(LockStoreException.class).hasMessageContaining(says);
    }

    @ParameterizedTest
    @ValueSource(strings = {"SET", "GET", "HMGET"})
    void errorNamesTheMissingCommand(String command) {
        three.initialise();
        LockBackend client = three.client();
        three.servers.forEach(server -> server.ask("ACL", "SETUSER", "default", "-" + command));
        assertThatThrownBy(() -> holds.take(client, "x", LEASE))
                .isInstanceOfSatisfying(
                        LockStoreException.class,
                        e -> assertThat(e.isTransient()).isFalse())
                .hasMessageContaining(command + " failed");
    }

    @Test
    void errorNamesARenamedCommand() {
        try (Deployment managed = new Deployment(3, "--rename-command", "TIME", "hidden")) {
            assertThatThrownBy(managed::client)
                    .isInstanceOfSatisfying(
                            LockStoreException.class,
                            e -> assertThat(e.isTransient()).isFalse())
                    .hasMessageContaining("TIME failed");
        }
    }

    @Test
    void advisoryCommandsAndAnEvictionPolicyWithoutALimitAreNoObstacle() throws Exception {
        three.servers.forEach(server ->
                configure(server, "CONFIG SET maxmemory-policy allkeys-lru;ACL SETUSER default -ping -client -config"));
        three.initialise();
        assertThat(holds.take(three.client(), "x", LEASE)).isPresent();
    }

    @Test
    void evictionCanBeAccepted() throws Exception {
        three.servers.forEach(
                server -> configure(server, "CONFIG SET maxmemory-policy volatile-lru;CONFIG SET maxmemory 1gb"));
        three.option("accept-eviction", "true").initialise();
        assertThat(holds.take(three.client(), "x", LEASE)).isPresent();
    }

    /** With a node timeout of 30 s, a connect that waited for the server would not finish in time. */
    @Test
    void silentServerDoesNotDelayAConnect() throws Exception {
        three.option("attempt", "1m").option("longest-lease", "1m").initialise();
        three.servers.get(0).signal("STOP");
        LockBackend client = CompletableFuture.supplyAsync(() -> three.client(Duration.ofMinutes(2)))
                .get(10, TimeUnit.SECONDS);
        assertThat(holds.take(client, "x", LEASE)).isPresent();
    }

    @Test
    void serverThatWasSilentAtConnectIsCheckedBeforeItVotes() {
        three.initialise();
        configure(three.servers.get(0), "CONFIG SET maxmemory-policy volatile-lru;CONFIG SET maxmemory 1gb");
        three.servers.get(0).signal("STOP");
        LockBackend client = three.client();
        three.servers.get(0).signal("CONT");
        three.servers.get(1).kill();
        await().untilAsserted(() ->
                assertThatThrownBy(() -> holds.take(client, "x", LEASE)).hasMessageContaining("may evict locks"));
    }

    @Test
    void everyCallSurvivesSilentlyDroppedConnections() throws Exception {
        three.initialise();
        LockBackend client = three.client();
        // The client opens before its last connection does, and that one is to be dropped too.
        Hold first = holds.sure(client, "first", LEASE);
        await().until(() -> holds.renew(client, first) && three.isEverywhere("first"));
        Hold hold = overDroppedConnections(() -> holds.take(client, "x", LEASE)).orElseThrow();
        // The grant may have missed a server, and a renewal then cannot survive the dropped connections.
        await().until(() -> holds.renew(client, hold) && three.isEverywhere("x"));
        assertThat(overDroppedConnections(() -> holds.renew(client, hold))).isTrue();
        assertThat(overDroppedConnections(() -> client.holder("x"))).isPresent();
        assertThat(overDroppedConnections(() -> holds.release(client, hold))).isTrue();
    }

    /** The third server has the first request's token, so the resent acquire can fail. It must then say to retry. */
    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void acquireOverTwoDroppedConnectionsSucceedsWithPatienceOrARetry(boolean patient) throws Exception {
        three.initialise();
        try (LockClient client = LockClient.connect(three.text(), three.options());
                LockClient rival = LockClient.connect(three.direct(), three.options())) {
            for (int round = 0; round < 4; round++) {
                // Only a connection that is open can be dropped.
                await().ignoreExceptionsInstanceOf(LockStoreException.class)
                        .until(() -> client.lock("probe").call(lease -> three.isEverywhere("probe")));
                three.proxies.subList(0, 2).forEach(proxy -> proxy.dropSilently(begun));
                DistributedLock lock = client.lock("x" + round);

                try (Lease lease = patient
                        ? lock.tryAcquire(Duration.ofMinutes(1)).orElseThrow()
                        : await().atMost(Duration.ofMinutes(1))
                                .ignoreExceptionsMatching(e -> e instanceof LockStoreException failure
                                        && failure.isTransient()
                                        && failure.getMessage().contains("retry, or give the call a patience"))
                                .until(lock::tryAcquire, Optional::isPresent)
                                .orElseThrow()) {
                    assertThat(rival.lock(lease.name()).tryAcquire()).isEmpty();
                }
                assertThat(rival.lock("x" + round).tryAcquire(Duration.ofMinutes(1)))
                        .isPresent();
            }
        }
    }

    @Test
    void holderIsFoundAlthoughOneOfItsTwoServersHasADroppedConnection() throws Exception {
        three.initialise();
        LockBackend client = three.client();
        Hold hold = holds.sure(client, "x", LEASE);
        await().until(() -> holds.renew(client, hold) && three.isEverywhere("x"));
        three.servers.get(1).ask("DEL", Deployment.lockKey("x"));
        three.proxies.get(0).dropSilently(begun);
        assertThat(client.holder("x")).isPresent();
    }

    @Test
    void holderFailsIfAStoppedOrEmptiedServerMayHaveHadTheClaim() throws Exception {
        three.initialise();
        LockBackend client = three.client();
        three.servers
                .subList(0, 2)
                .forEach(server -> server.ask("SET", Deployment.lockKey("x"), "owner 7", "PX", "600000"));
        assertThat(client.holder("x")).isPresent();
        for (Runnable fault :
                List.<Runnable>of(() -> three.servers.get(0).ask("FLUSHALL"), three.servers.get(0)::kill)) {
            fault.run();
            assertThatThrownBy(() -> client.holder("x"))
                    .isInstanceOfSatisfying(
                            LockStoreException.class,
                            e -> assertThat(e.isTransient()).isTrue())
                    .hasMessageContaining("cannot tell whether the lock is held");
            assertThat(client.holder("y")).isEmpty();
        }
    }

    @Test
    void holderThatIsUnknownDoesNotFailPermits() throws Exception {
        three.initialise();
        try (LockClient client = LockClient.connect(three.text(), three.options())) {
            three.servers.get(0).kill();
            three.servers.get(1).ask("SET", Deployment.lockKey("p#wait"), "owner 7", "PX", "600000");
            assertThat(client.permits("p", 2).tryAcquire().orElseThrow().release())
                    .isTrue();
        }
    }

    @Test
    void splitRenewalIsUnknownUntilTheSilentServerResponds() throws Exception {
        three.initialise();
        LockBackend client = three.client();
        Hold hold = holds.sure(client, "x", LEASE);
        await().until(() -> holds.renew(client, hold) && three.isEverywhere("x"));
        three.servers.get(0).signal("STOP");
        three.servers.get(1).ask("DEL", Deployment.lockKey("x"));
        Renewal split = client.renew(List.of(hold.grant));
        assertThat(split.live()).isEmpty();
        assertThat(split.ended()).isEmpty();
        three.servers.get(0).signal("CONT");
        await().until(() -> holds.renew(client, hold));
    }

    @Test
    void aResentReleaseCountsWhatItsFirstRequestRemoved() throws Exception {
        three.initialise();
        three.servers.get(2).kill();
        LockBackend client = three.client();
        Hold hold = holds.take(client, "x", LEASE).orElseThrow();
        // The third server comes back without the key.
        three.servers.get(2).start();
        three.proxies.get(1).dropSilently(begun);
        assertThat(holds.release(client, hold)).isTrue();
    }

    private <T> T overDroppedConnections(Callable<T> call) throws Exception {
        // Drop the current connections without closing them. The client closes them after its timeout.
        three.proxies.forEach(proxy -> proxy.dropSilently(begun));
        return call.call();
    }
}
