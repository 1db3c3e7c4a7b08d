package dev.mortise.lock.jdbc;

import static dev.mortise.lock.jdbc.TestStore.acquire;
import static dev.mortise.lock.jdbc.TestStore.claim;
import static dev.mortise.lock.jdbc.TestStore.granted;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.jdbc.internal.connection.ConnectionSource;
import dev.mortise.lock.jdbc.internal.connection.PreparedConnection;
import dev.mortise.lock.jdbc.internal.mysql.MariaDbAdvisoryDialect;
import dev.mortise.lock.jdbc.internal.mysql.MySqlAdvisoryDialect;
import dev.mortise.lock.jdbc.internal.postgres.PostgresAdvisoryDialect;
import dev.mortise.lock.jdbc.internal.sql.AdvisoryDialect;
import dev.mortise.lock.spi.Attempt;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.LockBackend;
import java.sql.SQLException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedClass;
import org.junit.jupiter.params.provider.MethodSource;

/** A hand-over frees the advisory lock and its session, while the row still excludes all waiters. */
@ParameterizedClass
@MethodSource("kinds")
class AdvisoryHandoverTest extends EachKindSuite {
    private static final Duration LONG = Duration.ofMinutes(10);

    static Stream<TestStore.Kind> kinds() {
        return TestStore.Kind.matching(".*_ADVISORY");
    }

    private AdvisoryDialect observer() {
        Duration timeout = TestStore.CALL_TIMEOUT;
        if (store instanceof PostgresStore postgres) {
            return new PostgresAdvisoryDialect(
                    postgres.source(timeout, c -> c), postgres.schema, TestStore.TABLE, timeout);
        }
        ConnectionSource source = ((MariaDbStore) store).source(timeout, c -> c);
        return kind == TestStore.Kind.MYSQL_ADVISORY
                ? new MySqlAdvisoryDialect(source, TestStore.TABLE)
                : new MariaDbAdvisoryDialect(source, TestStore.TABLE);
    }

    private boolean keyIsTaken(String name) throws SQLException {
        AdvisoryDialect dialect = observer();
        PreparedConnection db = new PreparedConnection(dialect.open(false, TestStore.CALL_TIMEOUT.toNanos()));
        try {
            return !(dialect.tryLock(db, dialect.key(name)) && dialect.unlock(db, dialect.key(name)));
        } finally {
            db.close();
        }
    }

    private Future<Attempt> waitFor(String name) {
        LockBackend waiter = store.client();
        return threads.submit(() -> waiter.acquire(claim(name), LONG));
    }

    @Test
    void detachedLeasesUseNoSession() throws SQLException {
        AtomicInteger connections = new AtomicInteger();
        LockBackend client = store.client(TestStore.CALL_TIMEOUT, connection -> {
            connections.incrementAndGet();
            return connection;
        });
        for (int i = 0; i < 200; i++) {
            client.detached(granted(client, claim("cart" + i, LONG)));
        }

        assertThat(connections).hasValue(1);
        assertThat(keyIsTaken("cart0")).isFalse();
        assertThat(client.holders("cart", 1000)).hasSize(200);
        granted(client, claim("next"));
        assertThat(keyIsTaken("next")).as("a later claim has a session").isTrue();
    }

    @Test
    void adoptingAnOwnClaimFreesItsKey() throws SQLException {
        LockBackend client = store.client();
        Grant held = granted(client, claim("cart", LONG));
        assertThat(keyIsTaken("cart")).isTrue();

        Grant heir = client.adopt(held, claim("cart", LONG)).orElseThrow();

        assertThat(keyIsTaken("cart")).isFalse();
        assertThat(client.release(held.claim())).isFalse();
        assertThat(client.renew(List.of(heir)).live()).hasSize(1);
    }

    @Test
    void aWaiterWithTheKeyIsServedWhenTheHeirReleases() throws Exception {
        LockBackend client = store.client();
        Grant held = granted(client, claim("cart", LONG));
        client.detached(held);
        Future<Attempt> waiting = waitFor("cart");
        await().until(() -> keyIsTaken("cart"));

        LockBackend other = store.client();
        Grant heir = other.adopt(held, claim("cart", LONG)).orElseThrow();
        assertThat(waiting).isNotDone();
        assertThat(other.release(heir.claim())).isTrue();

        assertThat(waiting.get(10, TimeUnit.SECONDS).grant().orElseThrow().token())
                .isGreaterThan(heir.token());
    }

    @Test
    void aWaiterIsServedWhenTheTicketExpires() throws Exception {
        LockBackend client = store.client();
        Grant held = granted(client, claim("cart", Duration.ofSeconds(1)));
        Future<Attempt> waiting = waitFor("cart");
        client.detached(held);

        assertThat(waiting.get(10, TimeUnit.SECONDS).grant()).isPresent();
        assertThat(System.nanoTime() - held.since()).isGreaterThan(held.lease().toNanos());
    }

    @Test
    void aLostUnlockResponseAndAnInterruptLeaveTheRowAndNoKey() {
        AtomicBoolean lost = new AtomicBoolean();
        LockBackend client = store.client(
                TestStore.CALL_TIMEOUT,
                connection -> TestStore.losing(
                        connection,
                        sql -> (sql.contains("pg_advisory_unlock(") || sql.contains("RELEASE_LOCK"))
                                && !lost.getAndSet(true)));
        Grant held = granted(client, claim("cart", LONG));

        Thread.currentThread().interrupt();
        try {
            client.detached(held);
        } finally {
            assertThat(Thread.interrupted()).isTrue();
        }

        assertThat(lost).isTrue();
        await().until(() -> !keyIsTaken("cart"));
        assertThat(acquire(client, claim("cart"))).isEmpty();
        assertThat(client.adopt(held, claim("cart"))).isPresent();
    }
}
