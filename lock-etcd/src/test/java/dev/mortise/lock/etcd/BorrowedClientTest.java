package dev.mortise.lock.etcd;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.Holds;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.tck.TcpProxy;
import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import io.etcd.jetcd.Watch;
import io.etcd.jetcd.kv.GetResponse;
import io.etcd.jetcd.lease.LeaseKeepAliveResponse;
import io.etcd.jetcd.options.PutOption;
import io.etcd.jetcd.options.WatchOption;
import io.etcd.jetcd.support.Observers;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;

/**
 * The application's jetcd client keeps its namespace, calls, watches and leases, and the backend leaves no watch on it.
 */
@Thorough
class BorrowedClientTest {
    private static final Duration LEASE = Duration.ofMinutes(10);
    private static final ByteSequence KEY = ByteSequence.from("own", StandardCharsets.UTF_8);
    private static final String WATCHERS = "etcd_debugging_mvcc_watcher_total";

    @Test
    void noOperationDisturbsTheApplicationsClient() throws Throwable {
        try (EtcdServer server = new EtcdServer();
                TcpProxy network = new TcpProxy(server.port());
                Client client = Client.builder()
                        .endpoints("http://127.0.0.1:" + network.port())
                        .namespace(ByteSequence.from("app/", StandardCharsets.UTF_8))
                        .build()) {
            List<Throwable> errors = new CopyOnWriteArrayList<>();
            AtomicLong watched = new AtomicLong();
            client.getWatchClient()
                    .watch(
                            KEY,
                            WatchOption.builder().withCreateNotify(true).build(),
                            Watch.listener(
                                    response -> watched.set(response.getHeader().getRevision()), errors::add));
            await().until(() -> watched.get() > 0);
            long ownLease = client.getLeaseClient().grant(12).get().getID();
            AtomicInteger keepAlives = new AtomicInteger();
            client.getLeaseClient()
                    .keepAlive(
                            ownLease,
                            Observers.<LeaseKeepAliveResponse>builder()
                                    .onNext(response -> keepAlives.incrementAndGet())
                                    .onError(errors::add)
                                    .build());

            LockBackend locks = EtcdLocks.over(client);
            Grant held = locks.acquire(Holds.claim("a", LEASE), Duration.ZERO)
                    .grant()
                    .orElseThrow();
            List<Executable> operations = List.of(
                    () -> assertThat(locks.renew(List.of(held)).live()).hasSize(1),
                    () -> assertThat(locks.acquire(Holds.claim("a", LEASE), Duration.ofMillis(200))
                                    .grant())
                            .isEmpty(),
                    () -> assertThat(locks.holder("a")).isPresent(),
                    () -> assertThat(locks.holders("", 10)).hasSize(1),
                    () -> assertThat(locks.advance(held.claim(), 0, 1)).isEmpty(),
                    () -> locks.detached(held),
                    () -> assertThat(locks.release(locks.adopt(held, Holds.claim("a", LEASE))
                                    .orElseThrow()
                                    .claim()))
                            .isTrue(),
                    () -> {
                        // The timeout makes the client reconnect while a call of the application is in progress.
                        network.replies(TcpProxy.Mode.HOLD);
                        CompletableFuture<GetResponse> inProgress =
                                client.getKVClient().get(KEY);
                        assertThatThrownBy(() -> locks.acquire(Holds.claim("b", LEASE), Duration.ZERO))
                                .isInstanceOf(LockStoreException.class);
                        network.heal();
                        assertThat(inProgress.get(1, TimeUnit.MINUTES).getKvs()).hasSize(1);
                    },
                    () -> {
                        assertThat(locks.acquire(Holds.claim("c", LEASE), Duration.ZERO)
                                        .grant())
                                .isPresent();
                        EtcdStore.inAThread(new FutureTask<>(() -> locks.acquire(Holds.claim("c", LEASE), LEASE)));
                        await().until(() -> server.metric(WATCHERS) == 2);
                        locks.close();
                    });
            for (Executable operation : operations) {
                operation.execute();
                long revision = client.getKVClient()
                        .put(KEY, KEY, PutOption.builder().withLeaseId(ownLease).build())
                        .get(1, TimeUnit.MINUTES)
                        .getHeader()
                        .getRevision();
                await("after operation " + operations.indexOf(operation))
                        .until(() -> watched.get() >= revision && server.metric(WATCHERS) == 1);
            }

            int before = keepAlives.get();
            await().atMost(Duration.ofSeconds(30)).until(() -> keepAlives.get() > before);
            assertThat(server.count("app/own")).isEqualTo(1);
            assertThat(errors).isEmpty();
        }
    }
}
