package dev.mortise.lock;

import static java.time.Duration.ofMinutes;
import static java.time.Duration.ofSeconds;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowableOfType;

import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import java.time.Duration;
import java.util.List;
import java.util.stream.Stream;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** The in-memory store in an application's test. */
@ExtendWith(QuietLog.class)
class StandInTest {
    private final VirtualTime time = new VirtualTime();
    private final InMemoryBackend store = new InMemoryBackend(time);

    private LockClient client(InMemoryBackend backend) {
        return LockClient.builder(backend).time(time).build();
    }

    @Test
    void eachStakesGetTheirOwnStandInWithoutAContradiction() {
        LockClient high = client(new InMemoryBackend(time).standInFor(Stakes.HIGH));
        LockClient medium = client(new InMemoryBackend(time).standInFor(Stakes.MEDIUM));
        LockClient plain = client(store);
        try (LockStores stores = LockStores.of(high, medium, plain)) {
            assertThat(Stream.of(Stakes.values()).map(stores::withHandover))
                    .containsExactly(plain, medium, high)
                    .allSatisfy(each ->
                            assertThat(each.guarantees().contradiction()).isEmpty());
        }
    }

    @Test
    void everyRequestFailsWithoutAnEffect() {
        Claim other = Claim.of("a", "other", ofSeconds(30));
        Grant held = store.acquire(Claim.of("a", "holder", ofSeconds(30)), Duration.ZERO)
                .grant()
                .orElseThrow();
        store.setAvailable(false);
        List<ThrowingCallable> requests = List.of(
                () -> store.acquire(other, Duration.ZERO),
                () -> store.renew(List.of(held)),
                () -> store.release(held.claim()),
                () -> store.adopt(held, other),
                () -> store.holder("a"),
                () -> store.holders("", 1),
                () -> store.advance(other, 0, 1));
        for (ThrowingCallable request : requests) {
            assertThat(catchThrowableOfType(LockStoreException.class, request))
                    .matches(e -> e.isTransient() && !e.mayHaveTakenEffect());
        }
        store.setAvailable(true);
        assertThat(store.advance(held.claim(), 0, 1)).isEmpty();
        assertThat(store.release(held.claim())).isTrue();
    }

    @ParameterizedTest
    @CsvSource({"15, true", "31, false"})
    void aWaiterOutlastsAnOutageAndALeaseOnlyAShortOne(int outageSeconds, boolean kept) throws Exception {
        try (LockClient locks = client(store)) {
            Lease lease = locks.lock("a").acquire();
            store.setAvailable(false);
            time.schedule(ofSeconds(outageSeconds), () -> store.setAvailable(true));
            assertThat(locks.lock("b").tryRun(ofMinutes(1), held -> {})).isTrue();
            time.advance(ofMinutes(1));
            assertThat(lease.isHeld()).isEqualTo(kept);
        }
    }
}
