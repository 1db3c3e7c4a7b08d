package dev.mortise.lock.jdbc;

import static dev.mortise.lock.jdbc.TestStore.claim;
import static dev.mortise.lock.jdbc.TestStore.granted;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.Holder;
import dev.mortise.lock.spi.LockBackend;
import java.sql.SQLException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedClass;
import org.junit.jupiter.params.provider.MethodSource;

/** Marks share the lock table without affecting locks, and a listing treats its prefix as text. */
@ParameterizedClass
@MethodSource("kinds")
class MarksAndListingTest extends EachKindSuite {
    static Stream<TestStore.Kind> kinds() {
        return TestStore.Kind.matching(".*");
    }

    private static long mark(LockBackend client, String name) {
        return client.advance(claim(name), -1, 1).orElseThrow();
    }

    @Test
    void bothStrategiesShareAMarkInTheNamedTable() throws SQLException {
        LockBackend client = store.client(Map.of("table", "app_locks"));
        LockBackend table = store.client(Map.of("table", "app_locks", "strategy", "table", "create-table", "false"));
        assertThat(mark(client, "job")).isZero();

        assertThat(client.advance(claim("job"), 0, 10)).isEmpty();
        assertThat(table.advance(claim("job"), 9, 20)).hasValue(10);
        assertThat(table.advance(claim("job"), 10, 20)).isEmpty();
        assertThat(store.number("SELECT token FROM app_locks")).isEqualTo(20);

        assertThat(client.advance(claim("job"), Long.MAX_VALUE, 1)).isEmpty();
        assertThat(mark(table, "job")).isEqualTo(1);
    }

    @Test
    void aMarkAffectsNoLockOrToken() {
        LockBackend client = store.client();
        long large = (1L << 53) - 1;
        String longest = "\u00fc".repeat(250);
        for (String name : List.of("job", longest)) {
            assertThat(client.advance(claim(name), 0, large)).isEmpty();
        }
        assertThat(client.holders("", 10)).isEmpty();

        for (String name : List.of("job", " job", longest)) {
            Grant grant = granted(client, claim(name));
            assertThat(grant.token()).isLessThan(large);
            assertThat(client.release(grant.claim())).isTrue();
        }
        assertThat(mark(client, "job")).isEqualTo(large);
        assertThat(mark(client, longest)).isEqualTo(large);
        assertThat(List.of("Job", "job ", " job")).allMatch(name -> mark(client, name) == 0);
    }

    @Test
    void aMarkSurvivesPruningAndTheCleanupOfTheFirstRelease() throws SQLException {
        LockBackend client = store.client();
        assertThat(client.advance(claim("job"), 0, 1)).isEmpty();

        assertThat(JdbcLocks.prune(store.arguments().get(0), store.options(Map.of()), Duration.ofSeconds(1)))
                .isZero();
        store.change("DELETE FROM mortise_lock WHERE owner IS NULL OR until_ms < " + store.now());

        assertThat(mark(client, "job")).isEqualTo(1);
    }

    @Test
    void aLostResponseIsRetriedWithTheSameOwner() {
        AtomicReference<String> lose = new AtomicReference<>("none");
        LockBackend client = store.client(
                TestStore.CALL_TIMEOUT,
                connection -> TestStore.losing(connection, sql -> sql.contains("'mark'") && sql.contains(lose.get())));
        for (long slot = 1; slot <= 2; slot++) {
            Claim by = claim("job");
            long to = slot;
            lose.set(slot == 1 ? "INSERT" : "UPDATE");
            assertThatThrownBy(() -> client.advance(by, to - 1, to))
                    .isInstanceOfSatisfying(
                            LockStoreException.class,
                            e -> assertThat(e.mayHaveTakenEffect()).isTrue());

            lose.set("none");
            assertThat(client.advance(claim("job"), to - 1, to)).hasValue(to);
            assertThat(client.advance(by, to - 1, to)).isEmpty();
        }
    }

    @Test
    void anInterruptIsKeptAndStopsNeitherCall() {
        LockBackend client = store.client();
        Thread.currentThread().interrupt();
        try {
            assertThat(client.advance(claim("job"), 0, 1)).isEmpty();
            assertThat(client.holders("", 1)).isEmpty();
        } finally {
            assertThat(Thread.interrupted()).isTrue();
        }
    }

    @Test
    void oneOfSimultaneousCallersCreatesOrRaisesAMark() throws Exception {
        List<LockBackend> clients = List.of(store.client(), store.client(), store.client());
        CyclicBarrier start = new CyclicBarrier(clients.size());
        for (int round = 0; round < 40; round++) {
            String name = "job" + round / 2;
            long from = round % 2;
            List<Callable<Boolean>> calls = new ArrayList<>();
            for (LockBackend client : clients) {
                calls.add(() -> {
                    start.await();
                    return client.advance(claim(name), from, from + 1).isEmpty();
                });
            }
            List<Boolean> won = new ArrayList<>();
            for (Future<Boolean> call : threads.invokeAll(calls)) {
                won.add(call.get());
            }
            assertThat(won).containsOnlyOnce(true);
        }
    }

    @Test
    void aMarkOfAnotherFormatIsRefused() throws SQLException {
        LockBackend client = store.client();
        assertThat(client.advance(claim("job"), 0, 1)).isEmpty();
        store.change("UPDATE mortise_lock SET format = 2");

        assertThatThrownBy(() -> client.advance(claim("job"), 1, 2))
                .isInstanceOf(LockStoreException.class)
                .hasMessageContaining("not a mark of format 1");
    }

    @Test
    void aPrefixIsLiteralText() throws SQLException {
        LockBackend client = store.client();
        List<String> names = List.of(
                "!", "a", "A", "ab", "a%", "a%25", "a_", "a b", "a+b", "a\\", "a'", "a?", "a~", "a\u00fc", " a");
        names.forEach(name -> granted(client, claim(name)));
        assertThat(client.release(granted(client, claim("a-released")).claim())).isTrue();
        granted(client, claim("a-expired"));
        store.expire("a-expired");

        for (String prefix : Stream.concat(names.stream(), Stream.of("", "%", "_", "a ", "a\ud800", "x".repeat(2000)))
                .toList()) {
            assertThat(client.holders(prefix, Integer.MAX_VALUE).keySet())
                    .as("prefix %s", prefix)
                    .containsExactlyInAnyOrderElementsOf(
                            names.stream().filter(n -> n.startsWith(prefix)).toList());
        }
        assertThat(client.holders("a", 3)).hasSize(3);
        Holder listed = client.holders("ab", 1).get("ab");
        assertThat(listed.lease()).contains(TestStore.LEASE);
        assertThat(client.holder("ab").orElseThrow())
                .returns(listed.token(), Holder::token)
                .returns(listed.lease(), Holder::lease);
    }
}
