package dev.mortise.lock.jdbc;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.ClockShim;
import dev.mortise.lock.Holds.Hold;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.tck.TcpProxy;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/**
 * Steps the server's wall clock under strategy {@code advisory}. Tokens survive that, but exclusion is not guaranteed.
 */
@Thorough
class AdvisoryClockFaultTest {
    private static final Duration LEASE = Duration.ofMillis(1500);
    private static final Duration DAY = Duration.ofDays(1);

    private static Optional<ClockShim> shim;
    private static Optional<ClockShim.Clock> serverClock;
    private static PostgresServer server;

    private PostgresFixture fixture;

    @BeforeAll
    static void start() {
        shim = ClockShim.compiled();
        serverClock = shim.map(ClockShim::clock);
        server =
                new PostgresServer(serverClock.map(ClockShim.Clock::environment).orElse(Map.of()));
    }

    @AfterAll
    static void stop() {
        server.close();
        shim.ifPresent(ClockShim::close);
    }

    @BeforeEach
    void open() {
        fixture = new PostgresFixture(server);
    }

    @AfterEach
    void judge() throws Exception {
        step(Duration.ZERO, Duration.ZERO);
        try {
            fixture.holds.judge(true);
        } finally {
            fixture.close();
        }
    }

    /**
     * Changes the server clock's offset. Without a C compiler for the clock shim, it shifts the rows' expiry instead.
     */
    private void step(Duration from, Duration to) {
        if (serverClock.isPresent()) {
            serverClock.get().set(to);
        } else {
            server.sql("UPDATE " + fixture.store.schema + ".mortise_lock SET until_ms = until_ms - "
                    + to.minus(from).toMillis());
        }
    }

    /** The holder is cut off and the clock advances a day. The next acquire succeeds without waiting. */
    @Test
    void expiredLockIsFreeAfterAForwardStep() throws Exception {
        TcpProxy proxy = fixture.proxy();
        LockBackend holder = fixture.client(proxy, "holder");
        LockBackend other = fixture.client("other");
        Hold first = fixture.holds.sure(holder, "n", LEASE);
        proxy.requests(TcpProxy.Mode.HOLD);
        proxy.replies(TcpProxy.Mode.HOLD);
        await().until(() -> fixture.advisoryLocks() == 0);
        step(Duration.ZERO, DAY);
        Hold next = fixture.holds.take(other, "n", LEASE).orElseThrow();
        assertThat(next.token).isGreaterThan(first.token);
        assertThat(fixture.holds.renew(other, next)).isTrue();
        step(DAY, Duration.ZERO);
        // Tokens still grow after the clock is set back.
        assertThat(fixture.holds.release(other, next)).isTrue();
        assertThat(fixture.holds.sure(other, "n", LEASE).token).isGreaterThan(next.token);
    }

    /** The clock is set back a day after the holder's session has ended. The next client does not wait a day. */
    @Test
    void backwardStepDoesNotProlongALease() throws Exception {
        LockBackend holder = fixture.client("holder");
        LockBackend other = fixture.client("other");
        Hold first = fixture.holds.sure(holder, "n", LEASE);
        fixture.terminate("holder");
        await().until(() -> fixture.advisoryLocks() == 0);
        step(Duration.ZERO, DAY.negated());
        Hold next = fixture.holds.sure(other, "n", LEASE);
        assertThat(next.token).isGreaterThan(first.token);
        // The lock was not granted early either.
        fixture.holds.judge(false);
    }

    /** The clock is set back under a live holder. Its renewals succeed, and no other client acquires the lock. */
    @Test
    void setBackUnderALiveHolder() throws Exception {
        LockBackend holder = fixture.client("holder");
        LockBackend other = fixture.client("other");
        Hold first = fixture.holds.sure(holder, "n", LEASE);
        for (int i = 1; i <= 5; i++) {
            step(DAY.multipliedBy(1 - i), DAY.multipliedBy(-i));
            assertThat(fixture.holds.renew(holder, first)).isTrue();
            assertThat(fixture.holds.take(other, "n", LEASE)).isEmpty();
        }
        assertThat(fixture.holds.release(holder, first)).isTrue();
        Hold next = fixture.holds.take(other, "n", LEASE).orElseThrow();
        assertThat(next.token).isGreaterThan(first.token);
        fixture.holds.judge(false);
    }
}
