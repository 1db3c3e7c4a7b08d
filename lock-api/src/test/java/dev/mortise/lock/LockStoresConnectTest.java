package dev.mortise.lock;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.BackendProvider;
import dev.mortise.lock.spi.Guarantees;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.Option;
import dev.mortise.lock.spi.StoreUri;
import dev.mortise.lock.spi.TestProviders;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;

/** Calls that meet a store which is still connecting. */
@ExtendWith(QuietLog.class)
class LockStoresConnectTest {
    private static final AtomicInteger CONNECTS = new AtomicInteger();
    private static volatile CountDownLatch response;

    private LockStores stores;

    /** A store of the scheme {@code consensus} connects only when the test lets it. */
    public static final class SlowConsensus implements BackendProvider {
        private final BackendProvider provider = new TestProviders.Strengths();

        public SlowConsensus() {}

        @Override
        public Map<String, Guarantees> schemes() {
            return provider.schemes();
        }

        @Override
        public List<Option<?>> options() {
            return List.of();
        }

        @Override
        public LockBackend open(StoreUri uri, BackendContext context) {
            if (uri.scheme().equals("consensus")) {
                CONNECTS.incrementAndGet();
                try {
                    response.await();
                } catch (InterruptedException e) {
                    Thread.currentThread().interrupt();
                    throw new LockStoreException(uri.toString(), "open: interrupted", "retry", false, e);
                }
            }
            return provider.open(uri, context);
        }
    }

    private void list(String... uris) {
        CONNECTS.set(0);
        response = new CountDownLatch(1);
        try (TestProviders providers = TestProviders.of(SlowConsensus.class)) {
            stores = LockStores.of(uris);
        }
    }

    /** Returns when the call waits, or has ended. */
    private Future<LockClient> start(Stakes stakes) {
        FutureTask<LockClient> call = new FutureTask<>(() -> stores.at(stakes));
        Thread thread = new Thread(call);
        thread.start();
        await().until(() -> call.isDone() || thread.getState() == Thread.State.WAITING);
        return call;
    }

    private List<Future<LockClient>> startThree() {
        return Stream.generate(() -> start(Stakes.HIGH)).limit(3).toList();
    }

    @AfterEach
    void close() {
        response.countDown();
        stores.close();
    }

    @Test
    void anUnreachableStoreDelaysOnlyItsOwnCallersAndOnlyOnce() throws Exception {
        list("best-effort://up", "consensus://down");
        List<Future<LockClient>> calls = startThree();

        assertThat(start(Stakes.LOW).get(30, TimeUnit.SECONDS).lock("a").tryRun(lease -> {}))
                .isTrue();

        response.countDown();
        calls.forEach(call -> assertThatThrownBy(call::get).hasCauseInstanceOf(LockStoreException.class));
        assertThat(CONNECTS).hasValue(1);
        assertThatThrownBy(() -> stores.at(Stakes.HIGH)).isInstanceOf(LockStoreException.class);
        assertThat(CONNECTS).hasValue(2);
    }

    @Test
    void concurrentCallersGetOneClient() throws Exception {
        list("consensus://up");
        List<Future<LockClient>> calls = startThree();
        response.countDown();
        for (Future<LockClient> call : calls) {
            assertThat(call.get()).isSameAs(stores.at(Stakes.LOW));
        }
        assertThat(CONNECTS).hasValue(1);
    }

    @Test
    void aClientThatConnectsAfterCloseIsClosed() {
        list("consensus://up");
        List<Future<LockClient>> calls = startThree();
        stores.close();
        response.countDown();
        calls.forEach(call -> assertThatThrownBy(call::get).hasMessageContaining("these stores are closed"));
        assertThat(TestProviders.OPENED).singleElement().matches(TestProviders.Store::closed);
    }

    @Test
    void oneCallersInterruptDoesNotFailAnother() throws Exception {
        list("consensus://up");
        List<Future<LockClient>> calls = startThree();
        calls.get(0).cancel(true);
        await().until(() -> CONNECTS.get() == 2);
        response.countDown();
        assertThat(calls.get(1).get()).isSameAs(calls.get(2).get());
    }

    @Test
    void oneCallersStakesDoNotFailAnother() throws Exception {
        list("consensus://weak");
        Future<LockClient> high = start(Stakes.HIGH);
        Future<LockClient> low = start(Stakes.LOW);
        response.countDown();
        assertThatThrownBy(high::get).hasCauseInstanceOf(StakesNotMetException.class);
        assertThat(low.get().lock("a").tryRun(lease -> {})).isTrue();
    }
}
