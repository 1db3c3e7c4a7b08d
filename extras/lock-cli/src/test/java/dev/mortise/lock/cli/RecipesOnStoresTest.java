package dev.mortise.lock.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.LeaseLostException;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.Outcome;
import dev.mortise.lock.Reservation;
import dev.mortise.lock.Thorough;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.IntFunction;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestFactory;
import org.junit.jupiter.params.ParameterizedClass;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** The recipes on each real store, with two clients. */
@Thorough
@ParameterizedClass
@ValueSource(
        strings = {
            "redis",
            "redlock",
            "etcd",
            "zookeeper",
            "postgresql",
            "postgresql-table",
            "mariadb",
            "h2",
            "sqlite",
            "mongodb"
        })
class RecipesOnStoresTest extends EachStore {
    private static final Duration LONG = Duration.ofMinutes(2);

    private <T> List<T> inParallel(int count, IntFunction<Callable<T>> task) throws Exception {
        List<T> results = new ArrayList<>();
        for (Future<T> future :
                threads.invokeAll(IntStream.range(0, count).mapToObj(task).toList(), 8, TimeUnit.MINUTES)) {
            results.add(future.get());
        }
        return results;
    }

    private LockClient client(int index) {
        return index % 2 == 0 ? one : two;
    }

    private static void fail(Object leases) {
        throw new ArithmeticException("expected by the test");
    }

    @Test
    void aReservationSurvivesAFailedBodyAndEndsOnce() throws Exception {
        if (!one.guarantees().outlivesClient()) {
            assertThatThrownBy(() -> one.lock("a").tryReserve(LONG)).hasMessageContaining("reservation row");
            assertThatThrownBy(() -> one.once("a", LONG)).hasMessageContaining("your own data");
            return;
        }
        String id = one.all("ride", "driver").tryReserve(LONG).orElseThrow().id();
        assertThatThrownBy(() -> two.reservation(id).complete(RecipesOnStoresTest::fail))
                .isInstanceOf(ArithmeticException.class);
        assertThat(two.lock("ride").tryAcquire()).isEmpty();
        assertThat(one.lock("driver").tryReserve(LONG)).isEmpty();
        assertThat(one.reservation(id).extend(Duration.ofHours(1))).isEqualTo(Reservation.Result.DONE);
        assertThat(two.reservation(id).remaining().orElseThrow()).isGreaterThan(LONG);
        assertThat(inParallel(
                        4,
                        i -> () -> client(i).reservation(id).withPatience(LONG).cancel()))
                .containsOnlyOnce(Reservation.Result.DONE)
                .doesNotContain(Reservation.Result.IN_USE);
        assertThat(one.reservation(id).remaining()).isEmpty();
        assertThat(two.all("ride", "driver").tryReserve(LONG)).isPresent();

        assertThatThrownBy(() -> one.once("event", LONG).run(RecipesOnStoresTest::fail))
                .isInstanceOf(ArithmeticException.class);
        assertThat(inParallel(4, i -> () -> client(i).once("event", LONG).run(LONG, lease -> {})))
                .containsOnlyOnce(Outcome.RAN)
                .doesNotContain(Outcome.BUSY);
    }

    @Test
    void theLimitOfOnceEndsAHungBodyButNotTheRecord() throws Exception {
        if (!one.guarantees().outlivesClient()) {
            assertThat(one.guarantees().whyNoHandover()).isPresent();
            return;
        }
        Duration limit = Duration.ofSeconds(2);
        assertThat(one.once("prompt", LONG).holdAtMost(limit).run(lease -> {})).isEqualTo(Outcome.RAN);

        assertThatThrownBy(() -> one.once("hung", LONG).holdAtMost(limit).run(hung -> {
                    // Less than the lease, so that only the limit can free the lock in time.
                    assertThat(two.once("hung", LONG).run(Duration.ofSeconds(15), lease -> {
                                assertThat(hung.isHeld()).isFalse();
                                assertThat(lease.token()).isGreaterThan(hung.token());
                            }))
                            .isEqualTo(Outcome.RAN);
                }))
                .isInstanceOf(LeaseLostException.class);

        assertThat(one.once("hung", LONG).run(lease -> {})).isEqualTo(Outcome.ALREADY_DONE);
        assertThat(two.once("prompt", LONG).run(lease -> {})).isEqualTo(Outcome.ALREADY_DONE);
    }

    @Test
    void deadlinesHoldThroughALongBodyAndAClosedClient() throws Exception {
        if (!one.guarantees().outlivesClient()) {
            assertThat(one.guarantees().whyNoHandover()).isPresent();
            return;
        }
        Duration time = Duration.ofSeconds(3);
        String paid = one.lock("paid").tryReserve(time).orElseThrow().id();
        assertThat(two.reservation(paid).complete(leases -> {
                    assertThat(one.once("forgotten", time).run(lease -> {})).isEqualTo(Outcome.RAN);
                    try (LockClient leaving = connect(Map.of())) {
                        Reservation abandoned =
                                leaving.lock("abandoned").tryReserve(time).orElseThrow();
                        assertThatThrownBy(() -> abandoned.complete(inside -> {
                                    leaving.close();
                                    fail(inside);
                                }))
                                .isInstanceOf(ArithmeticException.class);
                    }
                    await().atMost(LONG)
                            .until(() -> one.holder("forgotten#once").isEmpty());
                    await().atMost(LONG)
                            .until(() -> one.lock("abandoned").tryReserve(LONG).isPresent());
                    assertThat(one.reservation(paid).remaining()).contains(Duration.ZERO);
                    assertThat(one.lock("paid").tryReserve(LONG)).isEmpty();
                }))
                .isEqualTo(Reservation.Result.DONE);
        assertThat(one.lock("paid").tryReserve(LONG)).isPresent();
    }

    @Test
    void aMonthIsRememberedAndANewReservationHasNotEnded() throws Exception {
        if (!one.guarantees().outlivesClient()) {
            assertThat(one.guarantees().whyNoHandover()).isPresent();
            return;
        }
        Duration month = Duration.ofDays(30);
        assertThat(one.once("monthly", month).run(lease -> {})).isEqualTo(Outcome.RAN);
        assertThat(two.once("monthly", month).run(lease -> {})).isEqualTo(Outcome.ALREADY_DONE);
        assertThat(one.lock("long").withLease(month).tryRun(lease -> {})).isTrue();
        Reservation offer = one.lock("offer")
                .tryReserve(month, (id, leases) -> {
                    assertThat(two.reservation(id).remaining()).contains(Duration.ZERO);
                    assertThat(two.reservation(id).cancel()).isEqualTo(Reservation.Result.IN_USE);
                    return true;
                })
                .orElseThrow();
        assertThatThrownBy(() -> offer.complete(leases -> {
                    assertThat(two.revoke(
                                            "offer",
                                            two.holder("offer").orElseThrow().owner())
                                    .orElseThrow())
                            .isBetween(one.lease(), LONG);
                    fail(leases);
                }))
                .isInstanceOf(ArithmeticException.class);
    }

    @Test
    void aSlotIsCompletedAlthoughItsFirstRunFails() throws Exception {
        Instant slot = Instant.now();
        AtomicInteger runs = new AtomicInteger();
        List<String> outcomes = inParallel(4, i -> () -> {
            try {
                return client(i)
                        .job("job")
                        .untilDone(slot, LONG, lease -> {
                            if (runs.incrementAndGet() == 1) {
                                fail(lease);
                            }
                        })
                        .name();
            } catch (ArithmeticException e) {
                return "failed";
            }
        });
        assertThat(outcomes).containsExactlyInAnyOrder("failed", "RAN", "ALREADY_DONE", "ALREADY_DONE");
        one.job("job").skipFor(Duration.ofDays(3));
        assertThat(two.job("job").atMostOnce(slot.plusSeconds(1), Duration.ZERO, lease -> {}))
                .isEqualTo(Outcome.ALREADY_DONE);
    }

    @ParameterizedTest
    @ValueSource(ints = {3, 8})
    void busyThreadsOfOneClientStarveNoOther(int busy) throws Exception {
        String name = "permits" + busy;
        AtomicInteger inside = new AtomicInteger();
        AtomicBoolean served = new AtomicBoolean();
        CountDownLatch running = new CountDownLatch(10);
        assertThat(inParallel(busy + 1, i -> () -> {
                    if (i < busy) {
                        while (!served.get()) {
                            one.permits(name, 3).run(lease -> {
                                assertThat(inside.incrementAndGet()).isLessThanOrEqualTo(3);
                                running.countDown();
                                Thread.sleep(20);
                                inside.decrementAndGet();
                            });
                        }
                        return true;
                    }
                    try {
                        return running.await(2, TimeUnit.MINUTES)
                                && two.permits(name, 3).tryRun(LONG, lease -> {})
                                && two.permits(name, 3)
                                        .tryRun(
                                                3,
                                                LONG,
                                                all -> assertThat(inside).hasValue(0));
                    } finally {
                        served.set(true);
                    }
                }))
                .containsOnly(true);
    }

    @Test
    void readersOverlapAndAWriterIsAlone() throws Exception {
        CyclicBarrier together = new CyclicBarrier(8);
        assertThat(inParallel(
                        8,
                        i -> () -> client(i)
                                .shared("s")
                                .tryRead(Duration.ZERO, lease -> together.await(2, TimeUnit.MINUTES))))
                .containsOnly(true);
        AtomicInteger readers = new AtomicInteger();
        AtomicInteger writes = new AtomicInteger();
        assertThat(inParallel(5, i -> () -> {
                    while (writes.get() < 2) {
                        if (i == 0) {
                            two.shared("s").write(lease -> {
                                assertThat(readers).hasValue(0);
                                assertThat(one.shared("s").tryRead(Duration.ZERO, inner -> {}))
                                        .isFalse();
                                writes.incrementAndGet();
                            });
                        } else {
                            one.shared("s").read(lease -> {
                                readers.incrementAndGet();
                                Thread.sleep(20);
                                readers.decrementAndGet();
                            });
                        }
                    }
                    return true;
                }))
                .containsOnly(true);
    }

    @TestFactory
    @Thorough("reserves and sells 20,000 seats")
    Stream<DynamicTest> flashSale() {
        return Stream.of("redis", "postgresql", "etcd")
                .filter(kind::equals)
                .map(store -> DynamicTest.dynamicTest(store, this::sellEverySeat));
    }

    private void sellEverySeat() throws Exception {
        int seats = 20_000;
        int buyers = 16;
        long start = System.nanoTime();
        List<List<String>> ids = inParallel(buyers, i -> () -> {
            List<String> own = new ArrayList<>();
            for (int seat = i; seat < seats; seat += buyers) {
                own.add(client(i)
                        .lock("sale/" + seat)
                        .tryReserve(Duration.ofHours(1))
                        .orElseThrow()
                        .id());
            }
            return own;
        });
        long reserved = System.nanoTime();
        assertThat(two.lock("sale/0").tryReserve(LONG)).isEmpty();
        AtomicInteger sold = new AtomicInteger();
        assertThat(inParallel(buyers, i -> () -> {
                    for (String id : ids.get(i)) {
                        assertThat(client(i + 1).reservation(id).complete(leases -> sold.incrementAndGet()))
                                .isEqualTo(Reservation.Result.DONE);
                    }
                    return true;
                }))
                .containsOnly(true);
        System.out.printf(
                "%s: reserved in %d s, sold in %d s%n",
                kind, (reserved - start) / 1_000_000_000, (System.nanoTime() - reserved) / 1_000_000_000);
        assertThat(sold).hasValue(seats);
        assertThat(one.holders("sale/", 1)).isEmpty();
    }
}
