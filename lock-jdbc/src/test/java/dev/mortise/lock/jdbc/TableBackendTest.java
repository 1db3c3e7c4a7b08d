package dev.mortise.lock.jdbc;

import static dev.mortise.lock.jdbc.TestStore.LEASE;
import static dev.mortise.lock.jdbc.TestStore.acquire;
import static dev.mortise.lock.jdbc.TestStore.attempt;
import static dev.mortise.lock.jdbc.TestStore.claim;
import static dev.mortise.lock.jdbc.TestStore.granted;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.InCi;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.Stopwatch;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.jdbc.internal.sql.StoredLayout;
import dev.mortise.lock.spi.Attempt;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.Holder;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.Renewal;
import java.sql.Connection;
import java.sql.SQLException;
import java.sql.Statement;
import java.text.Normalizer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Stream;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedClass;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;

/** The parts of the contract of LockBackend that the kit's rules do not cover for the strategy {@code table}. */
@ParameterizedClass
@MethodSource("kinds")
class TableBackendTest extends EachKindSuite {
    static Stream<TestStore.Kind> kinds() {
        return TestStore.Kind.matching("(?!.*ADVISORY).*");
    }

    private static final String NAME = "invoice-42";

    private LockBackend a;
    private LockBackend b;

    @BeforeEach
    void open() {
        a = store.client();
        b = store.client();
    }

    // Acquire

    /** A refusal returns a retry delay and the holder's remaining lease, not the contender's. */
    @Test
    void refusalReportsTheRemainingLease() {
        Stopwatch watch = Stopwatch.start();
        granted(a, claim(NAME));
        Attempt attempt = attempt(b, claim(NAME, Duration.ofSeconds(2)));
        assertThat(attempt.pause()).isPositive();
        TestStore.assertRestOfLease(attempt.rest().orElseThrow(), watch);
    }

    /** A contender's short lease does not shorten the holder's long one. */
    @Test
    void contendersLeaseDoesNotShortenTheHolders() {
        granted(a, claim(NAME, Duration.ofSeconds(30)));
        Claim shortOne = claim(NAME, Duration.ofMillis(100));
        for (int i = 0; i < 100; i++) {
            assertThat(acquire(b, shortOne)).isEmpty();
        }
    }

    /** The lease of an acquire and of a renewal counts from a reading of the ticker before the send. */
    @Test
    void sinceIsBeforeTheSend() {
        // Only a statement advances this ticker, so a reading after the send is larger than one before it.
        AtomicLong ticker = new AtomicLong();
        LockBackend c = store.client(
                BackendContext.of(ticker::get, TestStore.CALL_TIMEOUT),
                connection -> TestStore.observed(connection, sql -> ticker.incrementAndGet()));

        long beforeAcquire = ticker.get();
        Grant grant = granted(c, claim(NAME));
        assertThat(grant.lease()).isEqualTo(LEASE);
        assertThat(grant.since())
                .as("since of the acquire")
                .isEqualTo(beforeAcquire)
                .isLessThan(ticker.get());

        long beforeRenewal = ticker.get();
        Grant renewed = c.renew(List.of(grant)).live().get(0);
        assertThat(renewed.since())
                .as("since of the renewal")
                .isEqualTo(beforeRenewal)
                .isLessThan(ticker.get());
    }

    /** A claim lasts for its whole lease, counted from since, and then expires. Rule 3.1 sets the upper bound. */
    @ParameterizedTest
    @ValueSource(longs = {100, 101, 250, 999})
    @Thorough
    @InCi("leases that end only milliseconds early, as after rounding")
    void endsByItselfAndNotBefore(long millis) {
        Duration lease = Duration.ofMillis(millis);
        for (int i = 0; i < 3; i++) {
            String name = NAME + "-" + i;
            Grant grant = granted(a, claim(name, lease));
            long arrived = System.nanoTime();
            Claim next = claim(name, lease);
            while (acquire(b, next).isEmpty()) {
                assertThat(Duration.ofNanos(System.nanoTime() - arrived))
                        .as("the claim never ended")
                        .isLessThan(Duration.ofMinutes(1));
                if (System.nanoTime() - arrived < lease.toNanos() * 9 / 10) {
                    LockSupport.parkNanos(5_000_000);
                }
            }
            long granted = System.nanoTime();
            assertThat(granted - grant.since()).isGreaterThanOrEqualTo(lease.toNanos());
        }
    }

    /** An acquire that is sent again for a live owner returns the same token, and restarts the lease. */
    @Test
    void repeatedAcquireReturnsTheSameGrant() throws SQLException {
        Claim claim = claim(NAME);
        Grant first = granted(a, claim);
        store.change("UPDATE mortise_lock SET until_ms = until_ms - 10000");
        Stopwatch watch = Stopwatch.start();
        Grant second = granted(b, claim);
        assertThat(second.token()).isEqualTo(first.token());
        assertThat(second.since()).isGreaterThan(first.since());
        TestStore.assertRestOfLease(a.holder(NAME).orElseThrow().rest(), watch);
    }

    /** An acquire that is repeated with another lease length switches to that length. */
    @Test
    void repeatedAcquireUsesTheNewLease() {
        Claim claim = claim(NAME);
        granted(a, claim);
        Grant longer = granted(a, Claim.of(NAME, claim.owner(), Duration.ofSeconds(60)));
        assertThat(a.renew(List.of(longer)).live().get(0).lease()).isEqualTo(Duration.ofSeconds(60));
    }

    /** An owner whose claim has ended gets a new grant with a new token, not the old one back. */
    @Test
    void endedOwnerGetsANewToken() throws SQLException {
        Claim claim = claim(NAME);
        Grant first = granted(a, claim);
        store.expire(NAME);
        Grant second = granted(a, claim);
        assertThat(second.token()).isGreaterThan(first.token());
        assertThat(a.renew(List.of(first)).ended()).containsExactly(first);
        assertThat(a.renew(List.of(second)).live()).hasSize(1);
    }

    /** After a lost response, a retry returns the same grant, even if the client had been polling the name. */
    @Test
    void acquireCanBeRetriedAfterALostResponse() throws SQLException {
        List<String> script = new ArrayList<>();
        LockBackend c = store.client(TestStore.CALL_TIMEOUT, connection -> losing(connection, script));
        Grant holder = granted(a, claim(NAME));
        Claim claim = claim(NAME);
        assertThat(acquire(c, claim)).isEmpty();
        a.release(holder.claim());
        script.add("INSERT");
        assertThatThrownBy(() -> acquire(c, claim))
                .isInstanceOfSatisfying(
                        LockStoreException.class,
                        e -> assertThat(e.mayHaveTakenEffect()).isTrue());
        long token = store.number("SELECT token FROM mortise_lock WHERE owner = '" + claim.owner() + "'");
        assertThat(granted(c, claim).token()).isEqualTo(token);
        assertThat(c.release(claim)).isTrue();
    }

    /** After a release's response is lost, a retry returns false, and the lock is free. */
    @Test
    void lostReplyOfRelease() {
        List<String> script = new ArrayList<>();
        LockBackend c = store.client(TestStore.CALL_TIMEOUT, connection -> losing(connection, script));
        Claim claim = claim(NAME);
        granted(c, claim);
        script.add("owner = NULL");
        assertThatThrownBy(() -> c.release(claim)).isInstanceOf(LockStoreException.class);
        assertThat(c.release(claim)).isFalse();
        granted(b, claim(NAME));
    }

    /** Runs each statement, and then reports a disk error once for each word of the script that it contains. */
    private static Connection losing(Connection connection, List<String> script) {
        return TestStore.losing(connection, sql -> script.removeIf(sql::contains));
    }

    /** A lease is raised to the minimum, and rounded up to whole milliseconds. */
    @Test
    void leasesAreRoundedUp() {
        assertThat(granted(a, claim("x", Duration.ofMillis(1))).lease()).isEqualTo(Duration.ofMillis(100));
        assertThat(granted(a, claim("y", Duration.ofNanos(200_000_001))).lease())
                .isEqualTo(Duration.ofMillis(201));
        assertThat(granted(a, claim("z", Duration.ofDays(365))).lease()).isEqualTo(Duration.ofDays(365));
    }

    /** A lease beyond the longest is refused before any I/O, however large. */
    @Test
    void tooLongLeasesAreRefused() {
        a.close();
        for (Duration lease : List.of(Duration.ofDays(365).plusNanos(1), Duration.ofSeconds(Long.MAX_VALUE))) {
            assertThatThrownBy(() -> a.acquire(claim(NAME, lease), Duration.ZERO))
                    .isInstanceOf(IllegalArgumentException.class)
                    .hasMessageContaining("lease");
        }
    }

    /** Unlimited patience does not overflow, and the backend refuses without waiting for the holder's lease to end. */
    @Test
    void unlimitedPatienceIsRefusedAtOnce() throws InterruptedException {
        Grant held = granted(a, claim(NAME));
        for (int i = 0; i < 2; i++) {
            assertThat(b.acquire(claim(NAME), Duration.ofSeconds(Long.MAX_VALUE))
                            .grant())
                    .isEmpty();
        }
        assertThat(a.release(held.claim())).isTrue();
    }

    // Tokens

    /** Tokens grow when the clock was far ahead for a while: the row's token counts, not the clock alone. */
    @Test
    void tokensGrowAfterTheClockWasAhead() throws SQLException {
        Grant first = granted(a, claim(NAME));
        long ahead = first.token() + Duration.ofDays(3650).toNanos() / 1000;
        store.change("UPDATE mortise_lock SET token = ?, owner = NULL", ahead);
        Grant second = granted(a, claim(NAME));
        assertThat(second.token()).isEqualTo(ahead + 1);
        assertThat(a.adopt(second, claim(NAME)).orElseThrow().token()).isEqualTo(ahead + 2);
    }

    /** Tokens still grow after the row is deleted, or restored from a backup. */
    @Test
    void tokensGrowAfterTheRowIsLost() throws SQLException {
        Grant first = granted(a, claim(NAME));
        store.change("DELETE FROM mortise_lock");
        // The clock has millisecond resolution, so a row that is recreated within one could repeat a token.
        await().until(() -> store.number("SELECT " + store.now()) > first.token() / 1000);
        Grant second = granted(a, claim(NAME));
        assertThat(second.token()).isGreaterThan(first.token());
        store.change("UPDATE mortise_lock SET token = 5, owner = NULL");
        assertThat(granted(a, claim(NAME)).token()).isGreaterThan(second.token());
    }

    /** A token that cannot grow any more is an error, never a wrong token. */
    @Test
    void tokensDoNotOverflow() throws SQLException {
        Grant first = granted(a, claim(NAME));
        store.change("UPDATE mortise_lock SET token = ?, owner = NULL", Long.MAX_VALUE);
        assertThatThrownBy(() -> acquire(a, claim(NAME))).isInstanceOf(LockStoreException.class);
        assertThat(store.number("SELECT CASE WHEN token = 9223372036854775807 THEN 1 ELSE 0 END FROM mortise_lock"))
                .isEqualTo(1);
        assertThat(a.release(first.claim())).isFalse();
    }

    // Renew

    /**
     * Grants that were released, never existed, or have a wrong owner or token are reported as ended. The holder's
     * grant is renewed.
     */
    @Test
    void unknownGrantsAreReportedAsEnded() {
        Grant released = granted(a, claim("released"));
        a.release(released.claim());
        Grant holder = granted(b, claim(NAME));
        Grant foreign = claim(NAME).granted(LEASE, holder.token(), 0);
        Grant wrongToken = holder.claim().granted(LEASE, holder.token() - 1, 0);
        Grant never = claim("never").granted(LEASE, 7, 0);
        Renewal renewal = a.renew(List.of(released, foreign, wrongToken, never, holder));
        assertThat(renewal.ended()).containsExactlyInAnyOrder(released, foreign, wrongToken, never);
        assertThat(renewal.live())
                .singleElement()
                .satisfies(live -> assertThat(live.claim()).isEqualTo(holder.claim()));
    }

    /** Each grant gets its own result at every batch size, including more than fit in one statement. */
    @ParameterizedTest
    @ValueSource(ints = {0, 1, 2, 3, 5, 127, 129, 1000, 1024, 1025, 2500})
    void renewsMany(int n) throws SQLException {
        List<Grant> all = new ArrayList<>();
        Set<Claim> dead = new HashSet<>();
        try (Connection connection = store.sql()) {
            connection.setAutoCommit(false);
            for (int i = 0; i < n; i++) {
                Claim claim = claim("n " + i, Duration.ofSeconds(60 + i));
                try (Statement statement = connection.createStatement()) {
                    statement.execute(
                            "INSERT INTO mortise_lock VALUES ('" + StoredLayout.encode("n " + i) + "', 1, 'table', 7, '"
                                    + claim.owner() + "', " + (60 + i) * 1000L + ", "
                                    + (i % 3 == 0 ? 1 : System.currentTimeMillis() + 60_000) + ")");
                }
                if (i % 3 == 0) {
                    dead.add(claim);
                }
                all.add(claim.granted(claim.lease(), 7, 0));
            }
            connection.commit();
        }
        Renewal renewal = a.renew(all);
        assertThat(renewal.ended()).extracting(Grant::claim).containsExactlyInAnyOrderElementsOf(dead);
        assertThat(renewal.live()).hasSize(n - dead.size()).allSatisfy(grant -> {
            assertThat(dead).doesNotContain(grant.claim());
            assertThat(grant.lease()).isEqualTo(grant.claim().lease());
        });
    }

    // Release

    /** A release never ends another owner's claim, however late it is. */
    @Test
    void releaseEndsNoOtherClaim() throws SQLException {
        Grant old = granted(a, claim(NAME));
        store.expire(NAME);
        Grant now = granted(b, claim(NAME));
        assertThat(a.release(old.claim())).isFalse();
        assertThat(a.release(claim(NAME))).isFalse();
        assertThat(a.release(Claim.of("other", now.owner(), LEASE))).isFalse();
        assertThat(b.renew(List.of(now)).live()).hasSize(1);
    }

    /** A released claim stays released when the clock is set back to before its expiry. */
    @Test
    void releasedIsNotBroughtBackByTheClock() throws SQLException {
        Grant grant = granted(a, claim(NAME));
        store.expire(NAME);
        a.release(grant.claim());
        store.change("UPDATE mortise_lock SET until_ms = ?", System.currentTimeMillis() + 3_600_000);
        assertThat(a.renew(List.of(grant)).ended()).hasSize(1);
        granted(b, claim(NAME));
    }

    // Adopt

    /** The heir replaces a live grant and gets a larger token. The former owner can neither renew nor release. */
    @Test
    void adopts() {
        Grant held = granted(a, claim(NAME));
        Claim heir = claim(NAME, Duration.ofSeconds(70));
        Grant taken = b.adopt(held, heir).orElseThrow();
        assertThat(taken.token()).isGreaterThan(held.token());
        assertThat(taken.lease()).isEqualTo(Duration.ofSeconds(70));
        assertThat(a.renew(List.of(held)).ended()).containsExactly(held);
        assertThat(a.release(held.claim())).isFalse();
        assertThat(acquire(a, claim(NAME))).isEmpty();
        assertThat(b.renew(List.of(taken)).live()).hasSize(1);
    }

    /**
     * Adopting fails for an expired or released grant, a wrong token or another owner. An expired heir cannot adopt
     * again.
     */
    @Test
    void adoptsOnlyLiveGrants() throws SQLException {
        Grant held = granted(a, claim(NAME));
        assertThat(b.adopt(held.claim().granted(LEASE, held.token() + 1, 0), claim(NAME)))
                .isEmpty();
        assertThat(b.adopt(claim(NAME).granted(LEASE, held.token(), 0), claim(NAME)))
                .isEmpty();
        Claim heir = claim(NAME);
        assertThat(b.adopt(held, heir)).isPresent();
        store.expire(NAME);
        assertThat(b.adopt(held, heir)).isEmpty();
        assertThat(b.adopt(held, claim(NAME))).isEmpty();
        Grant other = granted(a, claim("other"));
        a.release(other.claim());
        assertThat(b.adopt(other, claim("other"))).isEmpty();
        assertThatThrownBy(() -> b.adopt(other, claim(NAME))).isInstanceOf(IllegalArgumentException.class);
    }

    // Holder

    @Test
    void reportsTheHolder() throws SQLException {
        assertThat(a.holder(NAME)).isEmpty();
        Stopwatch watch = Stopwatch.start();
        Grant grant = granted(a, claim(NAME));
        Optional<Holder> holder = b.holder(NAME);
        assertThat(holder.orElseThrow().owner()).isEqualTo(grant.owner());
        assertThat(holder.orElseThrow().token()).isEqualTo(grant.token());
        TestStore.assertRestOfLease(holder.orElseThrow().rest(), watch);
        store.expire(NAME);
        assertThat(a.holder(NAME)).isEmpty();
        assertThatThrownBy(() -> a.holder("")).isInstanceOf(IllegalArgumentException.class);
    }

    // Names

    /** Each unusual name is a separate lock, and is returned unchanged. */
    @Test
    void unusualNamesAreIndependent() throws SQLException {
        List<String> names = List.of(
                "a",
                "A",
                "a ",
                " a",
                "a  ",
                "\0",
                "a\0",
                "a\0b",
                "a\0c",
                "%",
                "%20",
                " ",
                "%00",
                "a%00",
                "/",
                "../..",
                "a/b",
                "{a}",
                "{}",
                "'; DROP TABLE mortise_lock; --",
                "\"",
                "?1",
                "\n",
                "\r\n",
                "\t",
                "\u00e9",
                "e\u0301",
                "\u00c9",
                "\u0130",
                "i\u0307",
                "ı",
                "ß",
                "ss",
                "ﬁ",
                "fi",
                "\ud83d\ude00",
                "\ud83d\ude01",
                "\u05e9\u05dc\u05d5\u05dd",
                "\u202eabc",
                "\u200b",
                "\ufeff",
                "\uffff",
                "a".repeat(512),
                "a".repeat(511),
                "a".repeat(511) + "b",
                "\ud83d\ude00".repeat(128),
                "\u00e9".repeat(256));
        assertThat(Normalizer.normalize(names.get(26), Normalizer.Form.NFC)).isEqualTo(names.get(25));
        List<Grant> grants = new ArrayList<>();
        for (String name : names) {
            Grant grant = granted(a, claim(name));
            assertThat(grant.name()).isEqualTo(name);
            grants.add(grant);
        }
        assertThat(store.number("SELECT count(*) FROM mortise_lock")).isEqualTo(names.size());
        for (Grant grant : grants) {
            assertThat(acquire(b, claim(grant.name()))).isEmpty();
            assertThat(b.holder(grant.name()).orElseThrow().owner()).isEqualTo(grant.owner());
        }
        assertThat(b.renew(grants).live()).hasSize(names.size());
        for (Grant grant : grants) {
            assertThat(b.release(grant.claim())).isTrue();
        }
        assertThat(store.number("SELECT count(*) FROM mortise_lock WHERE owner IS NOT NULL"))
                .isZero();
    }

    // Format

    /**
     * Acquire, holder and adopt refuse a row of another format or an unknown strategy, and name both versions. The row
     * is not changed.
     */
    @Test
    void otherFormatsAreRefused() throws SQLException {
        Grant held = granted(a, claim(NAME));
        for (String foreign : List.of("format = 2", "strategy = 'future'")) {
            store.change("UPDATE mortise_lock SET owner = NULL, format = 1, strategy = 'table'");
            store.change("UPDATE mortise_lock SET " + foreign);
            for (ThrowingCallable call : List.<ThrowingCallable>of(
                    () -> acquire(a, claim(NAME)),
                    () -> acquire(b, claim(NAME)),
                    () -> a.holder(NAME),
                    () -> a.adopt(held, claim(NAME)))) {
                assertThatThrownBy(call)
                        .isInstanceOfSatisfying(
                                LockStoreException.class,
                                e -> assertThat(e.mayHaveTakenEffect()).isFalse())
                        .hasMessageContaining("format 1")
                        .hasMessageContaining("strategy table")
                        .hasMessageContaining(foreign.startsWith("format") ? "format 2" : "strategy future")
                        .hasMessageContaining("same version");
            }
            store.change("UPDATE mortise_lock SET owner = ?", held.owner());
            assertThat(a.renew(List.of(held)).ended()).containsExactly(held);
            assertThat(a.release(held.claim())).isFalse();
            assertThat(store.number("SELECT count(*) FROM mortise_lock WHERE owner IS NOT NULL AND " + foreign))
                    .isEqualTo(1);
        }
    }

    // Life cycle

    /** Claims outlive their client. Closing is idempotent and releases nothing, and later calls fail. */
    @Test
    void claimsOutliveTheClient() {
        Grant grant = granted(a, claim(NAME));
        a.close();
        a.close();
        assertThat(acquire(b, claim(NAME))).isEmpty();
        assertThat(b.renew(List.of(grant)).live()).hasSize(1);
        assertThatThrownBy(() -> a.renew(List.of(grant)))
                .isInstanceOf(LockStoreException.class)
                .hasMessageContaining("closed");
        assertThatThrownBy(() -> acquire(a, claim("x")))
                .isInstanceOfSatisfying(
                        LockStoreException.class,
                        e -> assertThat(e.mayHaveTakenEffect()).isFalse());
    }

    /** Renew, release, adopt and holder ignore an interrupt and leave it set. Only acquire throws. */
    @Test
    void interruptedThreadsStillRenewAndRelease() {
        Grant grant = granted(a, claim(NAME));
        Thread.currentThread().interrupt();
        try {
            assertThat(a.renew(List.of(grant)).live()).hasSize(1);
            assertThat(a.holder(NAME)).isPresent();
            Grant heir = a.adopt(grant, claim(NAME)).orElseThrow();
            assertThat(a.release(heir.claim())).isTrue();
            assertThatThrownBy(() -> a.acquire(claim("x"), Duration.ZERO)).isInstanceOf(InterruptedException.class);
        } finally {
            assertThat(Thread.interrupted()).isFalse();
        }
        assertThat(a.holder("x")).isEmpty();
    }
}
