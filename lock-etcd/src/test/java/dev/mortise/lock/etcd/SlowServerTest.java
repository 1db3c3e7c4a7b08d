package dev.mortise.lock.etcd;

import static java.time.Duration.ofMillis;
import static java.time.Duration.ofSeconds;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.InCi;
import dev.mortise.lock.Lease;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.QuietLog;
import dev.mortise.lock.Stopwatch;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.etcd.Clients.Via;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.Collectors;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Each response comes after the resend, which is due after 750 ms, but within the call timeout of 3 s. */
@Thorough
@ExtendWith(QuietLog.class)
class SlowServerTest {
    @AutoClose
    private static final EtcdServer SERVER = new EtcdServer();

    private final Clients clients = new Clients();
    private final List<Link> links = new ArrayList<>();

    private record Link(Balancer balancer, AtomicReference<Duration> latency) {}

    private Link link() throws IOException {
        Link link = new Link(new Balancer(SERVER.port()), new AtomicReference<>(Duration.ZERO));
        link.balancer().latency = link.latency()::get;
        links.add(link);
        return link;
    }

    private LockClient connect(Via via, Link... members) {
        return clients.client(
                via,
                30,
                List.of(members).stream()
                        .mapToInt(link -> link.balancer().port())
                        .toArray());
    }

    @AfterEach
    void close() throws IOException {
        links.forEach(link -> link.latency().set(Duration.ZERO));
        clients.close();
        for (Link link : links) {
            link.balancer().close();
        }
    }

    /** The locks are taken at different times, so that one renewal follows another. */
    @Test
    void aSlowServerCostsNoLock() throws Exception {
        Map<String, LockClient> holders = new HashMap<>();
        Map<Link, Duration> latencies = new HashMap<>();
        for (Via via : Via.values()) {
            for (int millis : new int[] {1400, 1900}) {
                for (int client = 0; client < 6; client++) {
                    Link[] members = client % 2 == 0 ? new Link[] {link()} : new Link[] {link(), link(), link()};
                    holders.put(via + ", " + millis + " ms, " + members.length + ":" + client, connect(via, members));
                    List.of(members).forEach(link -> latencies.put(link, ofMillis(millis)));
                }
            }
        }
        List<Lease> leases = new ArrayList<>();
        for (int i = 0; i < 12; i++) {
            for (Map.Entry<String, LockClient> holder : holders.entrySet()) {
                leases.add(holder.getValue().lock(holder.getKey() + "-" + i).acquire());
            }
            Thread.sleep(800);
        }
        latencies.forEach((link, latency) -> link.latency().set(latency));
        await().during(ofSeconds(42))
                .atMost(ofSeconds(60))
                .failFast(() -> assertThat(lost(leases)).isEmpty())
                .until(() -> lost(leases).isEmpty());
    }

    @Test
    void aJetcdClientKeepsItsNewConnectionAfterANeedlessReconnect() throws Exception {
        Link link = link();
        LockClient client = connect(Via.JETCD, link);
        link.latency().set(ofMillis(1400));
        assertThat(client.holder("free")).isEmpty();
        int connections = link.balancer().connections.get();
        assertThat(client.holder("free")).isEmpty();
        assertThat(link.balancer().connections).hasValue(connections);

        // Only an idle client resends so early.
        await().atMost(ofSeconds(30))
                .pollInterval(ofSeconds(2))
                .until(() -> client.holder("free").isEmpty()
                        && link.balancer().connections.get() > connections);
    }

    private static Map<String, Long> lost(List<Lease> leases) {
        return leases.stream()
                .filter(lease -> !lease.isHeld())
                .collect(Collectors.groupingBy(lease -> lease.name().replaceAll(":.*", ""), Collectors.counting()));
    }

    /** A request on a new connection would need two round trips, which is more than the call timeout. */
    @ParameterizedTest
    @ValueSource(ints = {1, 3})
    @InCi("no rule of the TCK has a store that is slower than the resend")
    void aRequestDoesNotWaitForTheConnectionThatAResendOpens(int addresses) throws Exception {
        for (int i = 0; i < addresses; i++) {
            link();
        }
        LockClient client = connect(Via.URI, links.toArray(Link[]::new));
        links.forEach(link -> link.latency().set(ofMillis(1900)));
        for (int i = 0; i < 4; i++) {
            assertThat(client.holder("free")).isEmpty();
        }
    }

    /** A try can take two requests, so it would fail on the slow member. */
    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aClientLeavesAMemberThatBecomesSlow(boolean hasOneAddress) throws Exception {
        Link first = link();
        LockClient client = hasOneAddress ? connect(Via.URI, first) : connect(Via.URI, first, link(), link());
        first.latency().set(ofMillis(550));
        for (int i = 0; i < 4; i++) {
            assertThat(client.holder("free")).isEmpty();
        }
        first.balancer().latency = () -> Duration.ZERO;
        first.latency().set(ofMillis(1900));
        for (int i = 0; i < 5; i++) {
            assertThat(client.lock("try-" + hasOneAddress).tryRun(_ -> {})).isTrue();
        }
        await("the slow connection is closed")
                .until(() -> client.holder("free").isEmpty()
                        && first.balancer().openConnections() == (hasOneAddress ? 1 : 0));
    }

    /** A full semaphore is read by such a listing. One request after another would take over 8 s. */
    @Test
    void aListingAsksForTheLeasesOfManyClientsTogether() throws Exception {
        for (int i = 0; i < 20; i++) {
            var _ = clients.client(Via.URI, 30, SERVER.port())
                    .lock("listed-" + i)
                    .acquire();
        }
        Link link = link();
        LockClient client = connect(Via.URI, link);
        link.latency().set(ofMillis(400));
        Stopwatch watch = Stopwatch.start();
        assertThat(client.holders("listed-", 100).values())
                .hasSize(20)
                .allMatch(holder -> holder.rest().isPositive());
        watch.assertWithin(ofSeconds(1));

        // The connection falls silent after the keys were read, so each request for a lease is resent.
        link.balancer().latency = () -> ofMillis(200);
        CompletableFuture.delayedExecutor(200, TimeUnit.MILLISECONDS)
                .execute(() -> link.latency().set(ofSeconds(20)));
        assertThat(client.holders("listed-", 100)).hasSize(20);
    }

    /** Copies over the first connection would hide the silence until the limit for a greeting, which is 7 s here. */
    @Test
    void afterAHiccupAClientLeavesASilentNextMember() throws Exception {
        List<Link> members = List.of(link(), link(), link());
        String hosts = members.stream()
                .map(link -> "127.0.0.1:" + link.balancer().port())
                .collect(Collectors.joining(","));
        try (LockClient client = LockClient.connect("etcd://" + hosts + "?call-timeout=7s")) {
            members.get(1).latency().set(ofSeconds(20));
            members.getFirst().latency().set(ofSeconds(2));
            assertThat(client.holder("free")).isEmpty();
            members.getFirst().latency().set(Duration.ZERO);
            for (int i = 0; i < 3; i++) {
                assertThat(client.holder("free")).isEmpty();
            }
            assertThat(members.getLast().balancer().connections).hasValueGreaterThan(1);
        }
    }

    @Test
    void theErrorOfASilentTlsHandshakeNamesTheCallTimeout() throws Exception {
        try (ServerSocket silent = new ServerSocket(0, 50, InetAddress.getLoopbackAddress())) {
            assertThatThrownBy(() -> LockClient.connect("etcds://127.0.0.1:" + silent.getLocalPort()))
                    .hasMessageContaining("raise call-timeout");
        }
    }

    @Test
    void theErrorOfASlowGreetingNamesTheCallTimeout() throws Exception {
        Link link = link();
        Set<Thread> greeted = ConcurrentHashMap.newKeySet(); // Each connection has a thread.
        link.balancer().latency = () -> ofMillis(greeted.add(Thread.currentThread()) ? 3500 : 0);
        String uri = link.balancer().uri();
        assertThatThrownBy(() -> LockClient.connect(uri))
                .isInstanceOf(LockStoreException.class)
                .hasMessageContaining("silent for 3000 ms")
                .hasMessageContaining("raise call-timeout")
                .hasMessageNotContaining("TLS");
        LockClient.connect(uri + "?call-timeout=5s").close();
    }
}
