package dev.mortise.lock.etcd;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.DistributedLock;
import dev.mortise.lock.Lease;
import dev.mortise.lock.LeaseLostException;
import dev.mortise.lock.Leases;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.Reservation;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.etcd.Clients.Via;
import dev.mortise.lock.tck.TcpProxy;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.FutureTask;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** Holds end at their deadlines, and the locks of a dead client are free together. */
@Thorough
class HoldDeadlineTest {
    private static final Duration PATIENCE = Duration.ofSeconds(30);

    private final EtcdServer server = new EtcdServer();
    private final TcpProxy network = new TcpProxy(server.port());
    private final Clients clients = new Clients();

    HoldDeadlineTest() throws IOException {}

    @AfterEach
    void close() {
        network.heal();
        clients.close();
        network.close();
        server.close();
    }

    /** Cuts off the clients behind the proxy, so that they appear dead to the store. */
    private void disconnect() {
        network.refuse(true);
        network.cut();
    }

    private static Duration since(long start) {
        return Duration.ofNanos(System.nanoTime() - start);
    }

    @Test
    void aHoldCountsFromItsAcquireAndNotFromTheSharedLease() throws Exception {
        LockClient client = clients.client(Via.URI, 8, server.port());
        Lease earlier = client.lock("earlier").acquire();
        await().until(() -> earlier.remaining().toMillis() < 6_500);

        long start = System.nanoTime();
        Lease lease = client.lock("a").holdFor(Duration.ofSeconds(8)).acquire();

        lease.lost().toCompletableFuture().get();
        assertThat(since(start)).isGreaterThan(Duration.ofMillis(7_500));
    }

    /** A quarantine would start only with the first acquire, which it would refuse. */
    @ParameterizedTest
    @EnumSource
    void theLockOfADeadHolderIsFreeAtItsDeadline(Via via) throws Exception {
        Duration total = Duration.ofSeconds(5);
        LockClient dying = clients.client(via, 30, network.port());
        LockClient other = clients.client(via, 30, server.port());
        long start = System.nanoTime();
        List<Lease> leases = List.of(
                dying.lock("acquired").holdFor(total).acquire(),
                dying.lock("capped").holdAtMost(total).acquire(),
                dying.lock("adopted")
                        .adopt(other.lock("adopted").holdFor(total).acquire().detach())
                        .orElseThrow());
        disconnect();

        await().atMost(total.plusSeconds(4)).until(() -> server.count("mortise//") == 0);

        assertThat(since(start)).isGreaterThan(total);
        for (Lease lease : leases) {
            assertThat(lease.isHeld()).isFalse();
            assertThat(other.lock(lease.name()).tryAcquire()).isPresent();
        }
    }

    @Test
    void aRenewedHoldWhoseHolderDiesLateIsFreeAtItsDeadline() throws Exception {
        LockClient dying = clients.client(Via.URI, 3, network.port());
        long start = System.nanoTime();
        Lease lease = dying.lock("a").holdAtMost(Duration.ofSeconds(7)).acquire();
        await().until(() -> since(start).toSeconds() >= 5);
        assertThat(lease.isHeld()).isTrue();
        disconnect();

        await().atMost(Duration.ofSeconds(6)).until(() -> server.count("mortise//") == 0);
        assertThat(lease.isHeld()).isFalse();
    }

    @Test
    void theQuarantinesOfADeadHoldersLocksRunTogether() throws Exception {
        List<String> names = List.of("v", "w", "x", "y", "z");
        LockClient other = clients.client(Via.URI, 60, server.port());
        List<Lease> unrelated = Clients.hold(other, 120);
        Leases dead = clients.client(Via.URI, 3, network.port()).all(names).acquire();
        disconnect();

        // The quarantines must overlap: together they take two leases, 6 s, and in sequence at least 18 s.
        assertThat(other.all(names).tryAcquire(Duration.ofSeconds(11))).isPresent();

        assertThat(dead.isHeld()).isFalse();
        assertThat(unrelated).allMatch(Lease::isHeld);
    }

    @Test
    void onlyOneOfTwoThreadsAdoptsATicket() throws Exception {
        DistributedLock lock = clients.client(Via.URI, 30, server.port()).lock("a");
        for (int round = 0; round < 20; round++) {
            String ticket = lock.tryAcquire(PATIENCE).orElseThrow().detach();
            CyclicBarrier together = new CyclicBarrier(2);
            FutureTask<Optional<Lease>> rival = new FutureTask<>(() -> {
                together.await();
                return lock.adopt(ticket);
            });
            EtcdStore.inAThread(rival);
            together.await();

            List<Lease> adopted = Stream.of(lock.adopt(ticket), rival.get())
                    .flatMap(Optional::stream)
                    .toList();

            assertThat(adopted).hasSize(1);
            assertThat(lock.adopt(ticket)).isEmpty();
            adopted.get(0).close();
        }
    }

    @ParameterizedTest
    @EnumSource
    void aSeatIsFreeAgainAfterACrashInTheRenewedBodyOfItsReservation(Via via) throws Exception {
        LockClient dying = clients.client(via, 4, network.port());
        LockClient other = clients.client(via, 4, server.port());
        Reservation reservation =
                dying.lock("seat").tryReserve(Duration.ofSeconds(4)).orElseThrow();

        assertThatThrownBy(() -> reservation.complete(leases -> {
                    Lease lease = leases.iterator().next();
                    long firstDeadline = System.nanoTime() + lease.remaining().toNanos();
                    await("a renewal")
                            .until(() ->
                                    since(firstDeadline).plus(lease.remaining()).toMillis() > 500);
                    disconnect();

                    assertThat(other.lock("seat")
                                    .tryRun(
                                            PATIENCE,
                                            next -> assertThat(lease.isHeld()).isFalse()))
                            .isTrue();
                }))
                .isInstanceOf(LeaseLostException.class);
    }
}
