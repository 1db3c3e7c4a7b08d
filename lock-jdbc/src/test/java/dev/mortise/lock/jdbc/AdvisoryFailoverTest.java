package dev.mortise.lock.jdbc;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.Holds;
import dev.mortise.lock.Holds.Hold;
import dev.mortise.lock.InCi;
import dev.mortise.lock.Load;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.StoreEvent;
import dev.mortise.lock.tck.TcpProxy;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/**
 * A standby is promoted under load. With a synchronous standby nothing is lost, whether the old primary is dead or
 * still serves its clients. With an asynchronous one, a lock can have two holders.
 */
@Thorough
class AdvisoryFailoverTest {
    private static final Duration LEASE = Duration.ofSeconds(2);
    private static final List<String> NAMES = List.of("a", "b", "c");
    private static final Duration SERVICE = Duration.ofSeconds(30);

    /** The settings that let a standby connect, and that keep enough WAL for it. */
    private static final String[] SETTINGS = {"wal_level=replica", "max_wal_senders=4", "wal_keep_size=64MB"};

    @AutoClose
    private static PostgresServer primary;

    private final ExecutorService threads = Executors.newCachedThreadPool();
    private PostgresFixture fixture;
    private TcpProxy replication;
    private PostgresServer standby;

    @BeforeAll
    static void start() {
        primary = new PostgresServer(SETTINGS);
    }

    @BeforeEach
    void open() {
        fixture = new PostgresFixture(primary);
        // The first client creates the table.
        fixture.client("first").close();
        replication = fixture.proxy();
        standby = PostgresServer.standby(replication.port(), SETTINGS);
        await().until(() -> "streaming".equals(primary.text("SELECT state FROM pg_stat_replication")));
    }

    @AfterEach
    void close() throws Exception {
        threads.shutdownNow();
        primary.sql("ALTER SYSTEM RESET synchronous_standby_names", "SELECT pg_reload_conf()");
        standby.close();
        fixture.close();
    }

    private void synchronous() {
        primary.sql("ALTER SYSTEM SET synchronous_standby_names = 'standby'", "SELECT pg_reload_conf()");
        await().until(() -> "sync".equals(primary.text("SELECT sync_state FROM pg_stat_replication")));
    }

    /** Opens a client of both servers, without the driver's ten-second cache of which is the primary. */
    private LockBackend ofBoth(String client) {
        return of("jdbc:postgresql://127.0.0.1:" + primary.port() + ",127.0.0.1:" + standby.port()
                + "/postgres?targetServerType=primary&hostRecheckSeconds=0&ApplicationName=" + client);
    }

    private LockBackend of(PostgresServer server, String client) {
        return of(fixture.url(server.port(), client));
    }

    private LockBackend of(String url) {
        return PostgresFixture.openWithRetry(() -> fixture.open(url, PostgresFixture.SHORT_TIMEOUT));
    }

    private Load load(LockBackend... clients) {
        Load load = new Load(fixture.holds, List.of(clients), NAMES, LEASE, PostgresFixture.SHORT_TIMEOUT, true);
        load.awaitService(SERVICE);
        return load;
    }

    /** Leases from the dead primary stay exclusive, and tokens keep growing. */
    @Test
    void synchronousFailoverKeepsLocks() throws Exception {
        synchronous();
        LockBackend client = ofBoth("one");
        try (Load load = load(ofBoth("two"), ofBoth("three"))) {
            List<Hold> held = new ArrayList<>();
            for (int i = 0; i < 4; i++) {
                held.add(fixture.holds.sure(client, "held" + i, LEASE));
            }
            assertThat(fixture.holds.renew(client, held.get(0))).isTrue();
            primary.kill();
            standby.promote();
            for (Hold hold : held) {
                Hold next = fixture.holds.sure(client, hold.claim.name(), LEASE);
                assertThat(next.token).isGreaterThan(hold.token);
            }
            load.awaitService(SERVICE);
        } finally {
            primary.start();
        }
        fixture.holds.judge(false);
    }

    /**
     * The old primary is cut off from the new one, but not from its clients. It confirms no grant or renewal, even when
     * a cancelled wait for the standby lets a commit succeed with a warning.
     */
    @Test
    @InCi("a primary that has lost its synchronous standby")
    void isolatedPrimaryConfirmsNothing() throws Exception {
        synchronous();
        LockBackend old = of(primary, "old");
        List<Hold> held = new ArrayList<>();
        for (int i = 0; i < 3; i++) {
            held.add(fixture.holds.sure(old, "held" + i, LEASE));
        }
        AtomicBoolean over = new AtomicBoolean();
        Future<?> cancels = null;
        Load there = load(of(primary, "old2"), of(primary, "old3"));
        try {
            replication.requests(TcpProxy.Mode.HOLD);
            replication.replies(TcpProxy.Mode.HOLD);
            replication.refuse(true);
            standby.promote();
            cancels = threads.submit(() -> {
                while (!over.get()) {
                    primary.sql("SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'");
                    TimeUnit.MILLISECONDS.sleep(30);
                }
                return null;
            });
            Future<?> renewals = threads.submit(() -> {
                while (held.stream().anyMatch(hold -> System.nanoTime() - hold.until < 0)) {
                    for (Hold hold : held) {
                        try {
                            fixture.holds.renew(old, hold);
                        } catch (LockStoreException e) {
                            // The renewal's outcome is unknown.
                        }
                    }
                    TimeUnit.MILLISECONDS.sleep(50);
                }
                return null;
            });
            try (Load here = load(of(standby, "new1"), of(standby, "new2"))) {
                LockBackend client = of(standby, "new");
                long before = there.grants(0) + there.grants(1);
                for (Hold hold : held) {
                    Hold next = fixture.holds.sure(client, hold.claim.name(), LEASE);
                    assertThat(next.token).isGreaterThan(hold.token);
                }
                renewals.get(30, TimeUnit.SECONDS);
                here.awaitService(SERVICE);
                // A few grants may have been in flight when replication was cut.
                assertThat(there.grants(0) + there.grants(1) - before).isLessThanOrEqualTo(4);
            }
        } finally {
            // Stop the load before the old primary stops requiring a standby.
            there.close();
            over.set(true);
            if (cancels != null) {
                cancels.get(30, TimeUnit.SECONDS);
            }
        }
        fixture.holds.judge(false);
    }

    /**
     * An asynchronous standby lacks the last grants and grants the same lock again, while the old primary continues
     * too. Neither exclusion nor tokens are therefore guaranteed across a failover.
     */
    @Test
    void asynchronousFailoverAllowsTwoHolders() throws Exception {
        LockBackend old = of(primary, "old");
        Hold before = fixture.holds.sure(old, "n", LEASE);
        assertThat(fixture.holds.release(old, before)).isTrue();
        await().until(() ->
                "t".equals(primary.text("SELECT replay_lsn >= pg_current_wal_insert_lsn() FROM pg_stat_replication")));
        // The primary's WAL no longer reaches the standby.
        replication.replies(TcpProxy.Mode.HOLD);
        Duration longer = Duration.ofSeconds(30);
        Hold first = fixture.holds.sure(old, "n", longer);
        standby.promote();
        LockBackend client = of(standby, "new");
        Hold second = fixture.holds.sure(client, "n", longer);
        assertThat(first.until - second.given).as("both count on it").isPositive();
        // The token still grows, because it is at least the clock, and the servers' clocks agree.
        assertThat(second.token).isGreaterThan(first.token);
        assertThat(fixture.holds.renew(old, first)).isTrue();
        assertThat(fixture.holds.renew(client, second)).isTrue();
        // The old primary keeps issuing its own tokens.
        assertThat(fixture.holds.release(old, first)).isTrue();
        Hold third = fixture.holds.sure(old, "n", longer);
        assertThat(third.token).isGreaterThan(first.token);
        assertThat(fixture.holds.renew(client, second)).isTrue();
        assertThat(client.guarantees().exclusionSurvives()).doesNotContain(StoreEvent.FAILOVER);
        assertThat(client.guarantees().tokensSurvive()).doesNotContain(StoreEvent.FAILOVER);
        Claim claim = Holds.claim("m", LEASE);
        assertThat(client.acquire(claim, Duration.ZERO).grant()).isPresent();
    }
}
