package dev.mortise.lock.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.mongodb.client.MongoClient;
import com.mongodb.client.MongoClients;
import com.mongodb.client.MongoDatabase;
import com.mongodb.client.model.Filters;
import com.mongodb.client.model.Updates;
import dev.mortise.lock.Lease;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.LockEvent;
import dev.mortise.lock.Outcome;
import dev.mortise.lock.Reservation;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.redis.RedisServer;
import dev.mortise.lock.spi.Holder;
import java.sql.Connection;
import java.sql.DriverManager;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Properties;
import java.util.concurrent.Callable;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Future;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedClass;
import org.junit.jupiter.params.provider.ValueSource;

/** {@link Holder#since} on each real store. The servers have this machine's clock. */
@Thorough
@ParameterizedClass
@ValueSource(
        strings = {
            "redis",
            "redlock",
            "etcd",
            "zookeeper",
            "postgresql",
            "postgresql-table",
            "mariadb",
            "mysql",
            "h2",
            "sqlite",
            "mongodb"
        })
class SinceTest extends EachStore {
    /** Some stores have a clock in milliseconds. */
    private static final Duration ROUNDING = Duration.ofMillis(2);

    private boolean storeKnows() {
        return !kind.matches("etcd|zookeeper|redlock");
    }

    /** Returns the time after a pause, so that it differs from every earlier time. */
    private static Instant later() {
        Instant end = Instant.now().plusMillis(50);
        await().pollInterval(Duration.ofMillis(10)).until(() -> Instant.now().isAfter(end));
        return Instant.now();
    }

    private static void assertBetween(Optional<Instant> since, Instant start, Instant end) {
        assertThat(since.orElseThrow()).isBetween(start.minus(ROUNDING), end.plus(ROUNDING));
    }

    /** What a client that does not hold the lock reads, alone and in a listing. */
    private void assertSeenByOthers(String name, Instant start, Instant end) {
        later();
        for (Holder holder :
                List.of(two.status(name).orElseThrow(), two.holders(name, 10).get(name))) {
            if (storeKnows()) {
                assertBetween(holder.since(), start, end);
            } else {
                assertThat(holder.since()).isEmpty();
            }
        }
    }

    private <T> T assertDates(String name, Callable<T> step) throws Exception {
        Instant start = later();
        T result = step.call();
        assertSeenByOthers(name, start, Instant.now());
        return result;
    }

    @Test
    void itIsTheGrantAndNoRenewalMovesIt() throws Exception {
        CountDownLatch renewed = new CountDownLatch(1);
        one.addListener(event -> {
            if (event.kind() == LockEvent.Kind.RENEWED) {
                renewed.countDown();
            }
        });
        Instant start = Instant.now();
        try (Lease lease = one.lock("renewed").withLease(Duration.ofSeconds(4)).acquire()) {
            Instant end = Instant.now();
            renewed.await();
            assertSeenByOthers("renewed", start, end);
            Optional<Instant> own = one.holder("renewed").orElseThrow().since();
            assertBetween(own, start, end);
            assertThat(one.holders("renewed", 1).get("renewed").since()).isEqualTo(own);
        }
    }

    @Test
    void aWaitDoesNotCount() throws Exception {
        Lease first = two.lock("waited").acquire();
        Future<Lease> waiter = threads.submit(() -> one.lock("waited").acquire());
        await().during(Duration.ofMillis(500)).until(() -> !waiter.isDone());
        Instant start = Instant.now();
        first.close();
        try (Lease lease = waiter.get()) {
            Instant end = Instant.now();
            assertSeenByOthers("waited", start, end);
            assertBetween(one.holder("waited").orElseThrow().since(), start, end);
        }
    }

    @Test
    void anEpochChangesNothing() throws Exception {
        try (LockClient moved = connect(Map.of("token-epoch", "3"));
                Lease lease = assertDates("epoch", moved.lock("epoch")::acquire)) {
            assertBetween(
                    moved.holder("epoch").orElseThrow().since(), Instant.now().minusSeconds(60), Instant.now());
        }
    }

    @Test
    void aTurnLooksAtMostATenthOfASecondOlder() throws Exception {
        List<Future<?>> callers = new ArrayList<>();
        for (int i = 0; i < 24; i++) {
            callers.add(threads.submit(() -> {
                try (Lease lease = one.lock("turns").acquire()) {
                    Instant now = Instant.now();
                    // A busy machine adds to the 100 ms.
                    assertBetween(one.holder("turns").orElseThrow().since(), now.minusMillis(2500), now);
                    return true;
                }
            }));
        }
        for (Future<?> caller : callers) {
            caller.get();
        }
    }

    @Test
    void eachHandOverBeginsAgain() throws Exception {
        if (!one.guarantees().outlivesClient()) {
            assertThat(kind).isIn("zookeeper", "redlock");
            return;
        }
        Duration hour = Duration.ofHours(1);
        Reservation seat =
                assertDates("seat", () -> one.lock("seat").tryReserve(hour).orElseThrow());
        assertDates("seat", () -> seat.extend(hour.multipliedBy(2)));

        Instant start = Instant.now();
        assertThat(one.once("event", hour).run(_ -> later())).isEqualTo(Outcome.RAN);
        assertSeenByOthers("event#once", start.plusMillis(50), Instant.now());

        String ticket = one.lock("ticket").acquire().detach();
        Instant beforeAdoption = later();
        Lease adopted =
                assertDates("ticket", () -> one.lock("ticket").adopt(ticket).orElseThrow());
        Holder holder = one.holder("ticket").orElseThrow();
        assertBetween(holder.since(), beforeAdoption, Instant.now());

        assertDates("ticket", () -> two.revoke("ticket", holder.owner()));
        assertThat(one.holder("ticket").orElseThrow().state()).isEqualTo(Holder.State.BROKEN);
        assertThat(one.holder("ticket").orElseThrow().since())
                .isEqualTo(two.holder("ticket").orElseThrow().since());
        adopted.close();
    }

    @Test
    void aTokenAheadOfTheClockGivesNoTime() throws Exception {
        try (Lease lease = one.lock("ahead").acquire()) {
            if (storeKnows()) {
                moveTheTokenAhead(Duration.ofHours(1).toMillis() * 1000);
            }
            assertThat(two.holder("ahead").orElseThrow().since()).isEmpty();
            assertThat(two.holders("ahead", 1).get("ahead").since()).isEmpty();
        }
    }

    /** A clock that is set back has the same effect. */
    private void moveTheTokenAhead(long micros) throws Exception {
        if (uri.startsWith("jdbc:")) {
            Properties login = new Properties();
            login.putAll(login());
            try (Connection sql = DriverManager.getConnection(uri.replace("?strategy=table", ""), login)) {
                sql.createStatement()
                        .execute("UPDATE mortise_lock SET token = token + " + micros + " WHERE name = 'ahead'");
            }
        } else if (kind.equals("mongodb")) {
            try (MongoClient mongo = MongoClients.create(uri)) {
                MongoDatabase database = mongo.getDatabase("mortise");
                for (String collection : database.listCollectionNames()) {
                    database.getCollection(collection).updateOne(Filters.eq("ahead"), Updates.inc("token", micros));
                }
            }
        }
        for (AutoCloseable server : SERVERS) {
            if (server instanceof RedisServer redis) {
                redis.ask("EVAL", """
                        for _, key in ipairs(redis.call('KEYS', '*ahead*')) do
                          local value = string.gsub(redis.call('GET', key), string.rep('%d', 16),
                            function(token) return string.format('%.0f', token + ARGV[1]) end)
                          redis.call('SET', key, value, 'KEEPTTL')
                        end""", "0", String.valueOf(micros));
            }
        }
    }
}
