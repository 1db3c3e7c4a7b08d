package dev.mortise.lock.jdbc;

import static dev.mortise.lock.jdbc.TestStore.acquire;
import static dev.mortise.lock.jdbc.TestStore.claim;
import static dev.mortise.lock.jdbc.TestStore.granted;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.LockBackend;
import java.sql.SQLException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedClass;
import org.junit.jupiter.params.provider.MethodSource;

/** The options {@code table} and {@code create-table}, and pruning. */
@ParameterizedClass
@MethodSource("kinds")
class LockTableTest extends EachKindSuite {
    static Stream<TestStore.Kind> kinds() {
        return TestStore.Kind.matching(".*");
    }

    private long prune(Duration unusedFor) {
        return JdbcLocks.prune(store.arguments().get(0), store.options(Map.of()), unusedFor);
    }

    @Test
    void tablesOfDifferentNamesHaveDifferentLocks() throws SQLException {
        LockBackend named = store.client(Map.of("table", "app_locks"));
        Grant grant = granted(named, claim("a"));
        assertThatThrownBy(() -> store.number("SELECT count(*) FROM mortise_lock"))
                .isInstanceOf(SQLException.class);
        granted(store.client(), claim("a"));
        assertThat(acquire(store.client(Map.of("table", "app_locks")), claim("a")))
                .isEmpty();
        assertThat(named.renew(List.of(grant)).live()).hasSize(1);
        assertThat(named.release(grant.claim())).isTrue();
        assertThat(store.number("SELECT token FROM app_locks")).isEqualTo(grant.token());
    }

    @Test
    void aReservedWordIsAName() {
        LockBackend client = store.client(Map.of("table", "order"));
        assertThat(client.release(granted(client, claim("a")).claim())).isTrue();
    }

    @Test
    void aNameIsNeverSql() {
        for (String name : List.of("a; DROP TABLE b", "a\"b", "a`b", "other.locks", "1a", "a".repeat(64))) {
            assertThatThrownBy(() -> store.client(Map.of("table", name)))
                    .isInstanceOf(IllegalArgumentException.class)
                    .hasMessageContaining("option table");
        }
    }

    @Test
    void aMissingTableIsNotCreatedIfThatIsForbidden() {
        Map<String, String> forbidden = Map.of("create-table", "false");
        assertThatThrownBy(() -> store.client(forbidden))
                .isInstanceOf(LockStoreException.class)
                .hasMessageContainingAll("create-table is false", ".sql");
        assertThatThrownBy(() -> store.number("SELECT count(*) FROM mortise_lock"))
                .isInstanceOf(SQLException.class);
        store.client().close();
        granted(store.client(forbidden), claim("a"));
    }

    @Test
    void pruningKeepsHeldAndRecentRows() throws SQLException {
        LockBackend client = store.client();
        for (String name : List.of("free", "recent")) {
            assertThat(client.release(granted(client, claim(name)).claim())).isTrue();
        }
        granted(client, claim("held"));
        granted(client, claim("expired"));
        store.expire("expired");
        store.change("UPDATE mortise_lock SET token = 7 WHERE name <> 'recent'");
        assertThat(prune(Duration.ofHours(1))).isEqualTo(2);
        assertThat(store.number("SELECT count(*) FROM mortise_lock WHERE name IN ('held', 'recent')"))
                .isEqualTo(2);
    }

    @Test
    @Thorough
    void tokensGrowAcrossPruning() {
        LockBackend client = store.client();
        Grant before = granted(client, claim("a"));
        assertThat(client.release(before.claim())).isTrue();
        await().pollInterval(Duration.ofMillis(300)).until(() -> prune(Duration.ofSeconds(1)) == 1);
        assertThat(granted(client, claim("a")).token()).isGreaterThan(before.token());
    }

    @Test
    void pruningCoversAllPagesAndKeepsTokensAheadOfTheClock() throws SQLException {
        store.client().close();
        String rows = IntStream.range(0, 1200)
                .mapToObj(i -> "('n" + i + "', 1, 'table', " + (i == 600 ? Long.MAX_VALUE / 2 : 1) + ", NULL, 1000, 1)")
                .collect(Collectors.joining(", "));
        store.change("INSERT INTO mortise_lock VALUES " + rows);
        assertThat(prune(Duration.ofDays(1))).isEqualTo(1199);
        assertThat(store.number("SELECT token FROM mortise_lock")).isEqualTo(Long.MAX_VALUE / 2);
    }
}
