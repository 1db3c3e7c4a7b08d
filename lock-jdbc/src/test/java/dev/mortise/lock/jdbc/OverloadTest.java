package dev.mortise.lock.jdbc;

import static dev.mortise.lock.jdbc.TestStore.claim;
import static dev.mortise.lock.jdbc.TestStore.granted;
import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.Thorough;
import dev.mortise.lock.jdbc.TestStore.Kind;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.LockBackend;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;

/** Far more threads than connections: no call fails, and a held lock is still renewed. */
@Thorough
class OverloadTest {
    private static final int THREADS = 2000;

    @TempDir
    Path folder;

    static Stream<Arguments> clients() {
        return Stream.concat(
                Kind.matching("(POSTGRESQL|MARIADB|MYSQL).*").map(kind -> Arguments.of(kind, 6)),
                Kind.matching("POSTGRESQL.*").map(kind -> Arguments.of(kind, 1)));
    }

    @ParameterizedTest
    @MethodSource("clients")
    void noCallFails(Kind kind, int connections) throws Exception {
        ExecutorService threads = Executors.newCachedThreadPool();
        try (TestStore store = kind.open(folder)) {
            LockBackend client = limited(store, connections);
            Grant held = granted(client, claim("held"));
            CountDownLatch ready = new CountDownLatch(THREADS);
            List<Future<?>> workers = IntStream.range(0, THREADS)
                    .<Future<?>>mapToObj(thread -> threads.submit(() -> {
                        ready.countDown();
                        ready.await();
                        for (int i = 0; i < 2; i++) {
                            Claim claim = claim("n" + thread + "-" + i);
                            granted(client, claim);
                            assertThat(client.release(claim)).isTrue();
                        }
                        return true;
                    }))
                    .toList();
            for (int i = 0; i < THREADS; i++) {
                if (i % 100 == 0) {
                    assertThat(client.renew(List.of(held)).live()).hasSize(1);
                }
                workers.get(i).get(1, TimeUnit.MINUTES);
            }
            assertThat(client.holders("", 10)).containsOnlyKeys("held");
        } finally {
            threads.shutdownNow();
        }
    }

    /** Opens a client as a user who cannot have more connections than the option allows. */
    private static LockBackend limited(TestStore store, int connections) throws Exception {
        store.client().close();
        String user = "few_" + Long.toHexString(System.nanoTime());
        if (store instanceof PostgresStore postgres) {
            store.change("CREATE ROLE " + user + " LOGIN PASSWORD '" + user + "' CONNECTION LIMIT " + connections);
            store.change("GRANT USAGE ON SCHEMA " + postgres.schema + " TO " + user);
        } else {
            store.change(
                    "CREATE USER " + user + " IDENTIFIED BY '" + user + "' WITH MAX_USER_CONNECTIONS " + connections);
        }
        store.change("GRANT SELECT, INSERT, UPDATE ON mortise_lock TO " + user);
        return store.client(Map.of("user", user, "password", user, "connections", String.valueOf(connections)));
    }
}
