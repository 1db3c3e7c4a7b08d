package dev.mortise.lock.jdbc;

import static dev.mortise.lock.jdbc.TestStore.CALL_TIMEOUT;
import static dev.mortise.lock.jdbc.TestStore.acquire;
import static dev.mortise.lock.jdbc.TestStore.claim;
import static dev.mortise.lock.jdbc.TestStore.granted;
import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.Thorough;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.LockBackend;
import java.sql.SQLException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedClass;
import org.junit.jupiter.params.provider.MethodSource;

/** Strategy {@code advisory} with many locks, many waits, and clients of the other strategy. */
@ParameterizedClass
@MethodSource("kinds")
@Thorough
class AdvisoryScaleTest extends EachKindSuite {
    static Stream<TestStore.Kind> kinds() {
        return TestStore.Kind.matching(".*ADVISORY");
    }

    /** A client that counts the connections that it opens. */
    private LockBackend counting(AtomicInteger connections) {
        return store.client(CALL_TIMEOUT, connection -> {
            connections.incrementAndGet();
            return connection;
        });
    }

    @Test
    void manyLocksNeedTenConnections() {
        AtomicInteger connections = new AtomicInteger();
        LockBackend client = counting(connections);
        List<Grant> grants = IntStream.range(0, TestStore.times(300, 10_000))
                .mapToObj(i -> granted(client, claim("n" + i, Duration.ofMinutes(10))))
                .toList();
        assertThat(client.renew(grants).live()).hasSameSizeAs(grants);
        LockBackend other = store.client();
        assertThat(acquire(other, claim("n0"))).isEmpty();
        assertThat(acquire(other, claim("n299"))).isEmpty();
        assertThat(connections.get()).isLessThanOrEqualTo(10);
        assertThat(grants).allMatch(grant -> client.release(grant.claim()));
        granted(other, claim("n299"));
    }

    @Test
    void aWaiterGetsALockThatWasHeldByItsRowAlone() throws Exception {
        LockBackend holder = store.client(Map.of("sessions", "1"));
        granted(holder, claim("with a session"));
        Grant byRow = granted(holder, claim("a"));
        LockBackend waiter = store.client();
        assertThat(waiter.acquire(claim("a"), Duration.ofMillis(50)).grant()).isEmpty();
        assertThat(holder.release(byRow.claim())).isTrue();
        assertThat(granted(waiter, claim("a")).token()).isGreaterThan(byRow.token());
    }

    @Test
    void theStrategiesExcludeEachOtherAndTakeOverFreeAndExpiredRows() throws SQLException {
        List<LockBackend> clients = List.of(store.client(), store.client(Map.of("strategy", "table")));
        long token = 0;
        for (int turn : new int[] {0, 1, 0, 1, 0}) {
            Grant grant = granted(clients.get(turn), claim("released"));
            assertThat(grant.token()).isGreaterThan(token);
            token = grant.token();
            assertThat(acquire(clients.get(1 - turn), claim("released"))).isEmpty();
            assertThat(clients.get(turn).release(grant.claim())).isTrue();
        }
        for (int turn : new int[] {0, 1}) {
            String name = "expired" + turn;
            Grant old = granted(clients.get(turn), claim(name));
            store.expire(name);
            assertThat(granted(clients.get(1 - turn), claim(name)).token()).isGreaterThan(old.token());
            assertThat(clients.get(turn).renew(List.of(old)).live()).isEmpty();
            assertThat(clients.get(turn).release(old.claim())).isFalse();
            assertThat(acquire(store.client(), claim(name))).isEmpty();
        }
    }

    @Test
    void waitsThatTimeOutShareOneConnection() throws Exception {
        granted(store.client(), claim("a"));
        AtomicInteger connections = new AtomicInteger();
        LockBackend waiter = counting(connections);
        for (long millis : new long[] {20, 20, 20, 1100, 20}) {
            assertThat(waiter.acquire(claim("a"), Duration.ofMillis(millis)).grant())
                    .isEmpty();
        }
        assertThat(connections.get()).isLessThanOrEqualTo(2);
    }
}
