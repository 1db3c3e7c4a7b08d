package dev.mortise.lock.jdbc;

import static dev.mortise.lock.jdbc.TestStore.acquire;
import static dev.mortise.lock.jdbc.TestStore.attempt;
import static dev.mortise.lock.jdbc.TestStore.claim;
import static dev.mortise.lock.jdbc.TestStore.granted;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.Thorough;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.LockBackend;
import java.sql.SQLException;
import java.time.Duration;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedClass;
import org.junit.jupiter.params.provider.MethodSource;

/** Tests the effects of steps of the database's clock. */
@ParameterizedClass
@MethodSource("kinds")
@Thorough
class ClockTest extends EachKindSuite {
    static Stream<TestStore.Kind> kinds() {
        return TestStore.Kind.matching(".*");
    }

    private static final long YEAR_MILLIS = Duration.ofDays(365).toMillis();

    private LockBackend a;
    private LockBackend b;

    @BeforeEach
    void open() {
        a = store.client();
        b = store.client();
    }

    /**
     * The clock is set back a year after a grant. A refused acquire cuts the expiry to one lease, so the lock becomes
     * free.
     */
    @Test
    void backwardStepDoesNotProlongALease() throws Exception {
        Grant grant = granted(a, claim("n", Duration.ofMillis(400)));
        store.change("UPDATE mortise_lock SET until_ms = until_ms + ?", YEAR_MILLIS);
        Duration rest = attempt(b, claim("n")).rest().orElseThrow();
        assertThat(rest).isLessThanOrEqualTo(Duration.ofMillis(401));
        assertThat(left()).isLessThanOrEqualTo(401);
        // By the ticker, the holder's lease ends before the next grant.
        Claim next = claim("n");
        await().pollInterval(Duration.ofMillis(5)).until(() -> acquire(b, next).isPresent());
        assertThat(System.nanoTime() - grant.since()).isGreaterThanOrEqualTo(400_000_000L);
        assertThat(a.renew(List.of(grant)).ended()).hasSize(1);
    }

    /** The clock is set back under a live holder. Its renewals succeed, and no other client acquires the lock. */
    @Test
    void setBackUnderALiveHolder() throws Exception {
        // The lease outlasts any pause of this machine between two renewals.
        Grant grant = granted(a, claim("n", Duration.ofSeconds(30)));
        store.change("UPDATE mortise_lock SET until_ms = until_ms + ?", YEAR_MILLIS);
        for (int i = 0; i < 30; i++) {
            assertThat(acquire(b, claim("n"))).isEmpty();
            assertThat(a.renew(List.of(grant)).live()).hasSize(1);
            assertThat(left()).isLessThanOrEqualTo(30_001);
        }
    }

    /** A refused acquire does not cut even the longest lease. It cuts only an expiry more than one lease ahead. */
    @Test
    void liveRowsAreNotCut() throws Exception {
        granted(a, claim("n", a.guarantees().longestLease()));
        long until = store.number("SELECT until_ms FROM mortise_lock");
        for (int i = 0; i < 50; i++) {
            assertThat(acquire(b, claim("n"))).isEmpty();
        }
        assertThat(store.number("SELECT until_ms FROM mortise_lock")).isEqualTo(until);
    }

    /** Setting the clock forward ends leases early, as declared. Tokens still grow, even after it is set back. */
    @Test
    void setForwardAndBack() throws Exception {
        Grant first = granted(a, claim("n"));
        // Simulate a clock that is a year ahead: the row has long expired, and the next token is a year ahead too.
        store.change("UPDATE mortise_lock SET until_ms = until_ms - ?", YEAR_MILLIS);
        Grant second = granted(b, claim("n"));
        store.change(
                "UPDATE mortise_lock SET token = token + ?, until_ms = until_ms + ?", YEAR_MILLIS * 1000, YEAR_MILLIS);
        long ahead = store.number("SELECT token FROM mortise_lock");
        assertThat(second.token()).isGreaterThan(first.token());
        assertThat(a.release(first.claim())).isFalse();
        assertThat(b.release(second.claim())).isTrue();
        assertThat(granted(a, claim("n")).token()).isEqualTo(ahead + 1);
    }

    /** A row restored from a backup expires by the clock, and needs no manual repair. */
    @Test
    void restoredRowsEnd() throws Exception {
        granted(a, claim("n"));
        store.change(
                "UPDATE mortise_lock SET until_ms = until_ms - ?",
                Duration.ofHours(1).toMillis());
        granted(b, claim("n"));
    }

    private long left() throws SQLException {
        return store.number("SELECT until_ms - (" + store.now() + ") FROM mortise_lock");
    }
}
