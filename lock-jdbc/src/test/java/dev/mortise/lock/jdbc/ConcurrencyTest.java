package dev.mortise.lock.jdbc;

import static dev.mortise.lock.jdbc.TestStore.acquire;
import static dev.mortise.lock.jdbc.TestStore.claim;
import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.Thorough;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.LockBackend;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.SplittableRandom;
import java.util.concurrent.Callable;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicIntegerArray;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.Parameter;
import org.junit.jupiter.params.ParameterizedClass;
import org.junit.jupiter.params.provider.MethodSource;

/** Tests many concurrent clients on every database. */
@ParameterizedClass
@MethodSource("kinds")
@Thorough
class ConcurrencyTest {
    static Stream<TestStore.Kind> kinds() {
        return TestStore.Kind.matching(".*");
    }

    @Parameter
    TestStore.Kind kind;

    private static final int THREADS = 8;

    private final ExecutorService threads = Executors.newFixedThreadPool(THREADS);

    @TempDir
    Path folder;

    @AfterEach
    void end() {
        threads.shutdownNow();
    }

    private void together(Callable<Void> body) throws Exception {
        List<Future<Void>> all = new ArrayList<>();
        for (int i = 0; i < THREADS; i++) {
            all.add(threads.submit(body));
        }
        for (Future<Void> each : all) {
            each.get(2, TimeUnit.MINUTES);
        }
    }

    /** Eight clients race for a name without a row. Each name has one winner, and no call fails. */
    @Test
    void freshNames() throws Exception {
        int names = TestStore.times(40, 300);
        CyclicBarrier barrier = new CyclicBarrier(THREADS);
        AtomicIntegerArray winners = new AtomicIntegerArray(names);
        try (TestStore store = kind.open(folder)) {
            together(() -> {
                LockBackend client = store.client(Duration.ofSeconds(30));
                for (int i = 0; i < names; i++) {
                    barrier.await();
                    Grant grant = acquire(client, claim("n" + i)).orElse(null);
                    // The winner releases after all have tried, because a held lock may keep a connection.
                    barrier.await();
                    if (grant != null) {
                        winners.incrementAndGet(i);
                        client.release(grant.claim());
                    }
                }
                return null;
            });
        }
        for (int i = 0; i < names; i++) {
            assertThat(winners.get(i)).as("winners of name %d", i).isEqualTo(1);
        }
    }

    /** Eight clients create the store at the same moment, and all can use it. */
    @Test
    void freshStores() throws Exception {
        CyclicBarrier barrier = new CyclicBarrier(THREADS);
        for (int i = 0; i < TestStore.times(4, 10); i++) {
            Path own = folder.resolve("s" + i);
            java.nio.file.Files.createDirectory(own);
            try (TestStore store = kind.open(own)) {
                together(() -> {
                    barrier.await();
                    LockBackend client = store.client(Duration.ofSeconds(30));
                    Claim claim = claim("own " + Thread.currentThread().getName());
                    assertThat(acquire(client, claim)).isPresent();
                    assertThat(client.release(claim)).isTrue();
                    return null;
                });
            }
        }
    }

    /**
     * Eight threads on three clients acquire, renew, hand over, release and abandon three names with short leases. No
     * two leases overlap, and tokens grow in the order of holding.
     */
    @Test
    @Thorough("rules 1.1 and 5.3; adds hand-overs and releases by other clients that race with expiry")
    void historiesHaveNoOverlap() throws Exception {
        History history = new History();
        int least = TestStore.times(30, 100);
        try (TestStore store = kind.open(folder)) {
            List<LockBackend> clients = List.of(
                    store.client(Duration.ofSeconds(30)),
                    store.client(Duration.ofSeconds(30)),
                    store.client(Duration.ofSeconds(30)));
            long end = System.nanoTime() + TimeUnit.SECONDS.toNanos(TestStore.times(1, 6));
            // A busy machine may run longer, until the history is large enough.
            long latest = end + TimeUnit.MINUTES.toNanos(1);
            AtomicLong seeds = new AtomicLong();
            together(() -> {
                SplittableRandom random = new SplittableRandom(seeds.incrementAndGet());
                while (System.nanoTime() < end || (history.size() <= least && System.nanoTime() < latest)) {
                    LockBackend client = clients.get(random.nextInt(clients.size()));
                    Claim claim = claim("n" + random.nextInt(3), Duration.ofMillis(100 + random.nextInt(60)));
                    Grant grant = acquire(client, claim).orElse(null);
                    if (grant == null) {
                        continue;
                    }
                    History.Hold hold = history.begins(grant);
                    for (int i = random.nextInt(4); i > 0 && grant != null; i--) {
                        if (random.nextInt(5) == 0) {
                            Claim heir = claim(grant.name(), Duration.ofMillis(100 + random.nextInt(60)));
                            long before = System.nanoTime();
                            Grant next = client.adopt(grant, heir).orElse(null);
                            if (next != null) {
                                hold.endsBefore(before);
                                hold = history.begins(next);
                            }
                            grant = next;
                        } else {
                            List<Grant> live = client.renew(List.of(grant)).live();
                            grant = live.isEmpty() ? null : live.get(0);
                            if (grant != null) {
                                hold.renewed(grant);
                            }
                        }
                    }
                    if (grant != null && random.nextInt(3) > 0) {
                        hold.endsBefore(System.nanoTime());
                        clients.get(random.nextInt(clients.size())).release(grant.claim());
                    }
                }
                return null;
            });
        }
        assertThat(history.size()).isGreaterThan(least);
        history.check();
    }
}
