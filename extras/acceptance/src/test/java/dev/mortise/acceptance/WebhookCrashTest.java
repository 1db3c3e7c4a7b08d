package dev.mortise.acceptance;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.Thorough;
import dev.mortise.lock.redis.RedisServer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Two instances book each event of a webhook exactly once, although one is killed and Redis loses its data. */
@Thorough
class WebhookCrashTest {
    private static final int EVENTS = 20;

    @TempDir
    private static Path folder;

    private static Path jar;

    @BeforeAll
    @Timeout(600)
    static void build() throws Exception {
        jar = Shop.build(folder, "redis", "zookeeper");
    }

    /** Sends each event three times to each instance, all at once. Each delivery must succeed. */
    private static void deliver(int first, int last, RunningJar... instances) {
        List<CompletableFuture<String>> replies = new ArrayList<>();
        for (int event = first; event <= last; event++) {
            for (int delivery = 0; delivery < 3 * instances.length; delivery++) {
                replies.add(instances[delivery % instances.length].send("/payments/" + event));
            }
        }
        assertThat(replies).extracting(CompletableFuture::join).containsOnly("");
    }

    private static void assertBookedOnce(Shop shop, int last) throws Exception {
        assertThat(shop.column("SELECT id FROM payment ORDER BY id"))
                .isEqualTo(IntStream.rangeClosed(1, last)
                        .mapToObj(Integer::toString)
                        .toList());
    }

    @ParameterizedTest
    @CsvSource({"postgresql, redis", "postgresql, zookeeper", "mariadb, redis", "mariadb, zookeeper"})
    void eachEventIsBookedOnce(String database, String store) throws Exception {
        try (LiveBackend backend = LiveBackend.start(store);
                Shop shop = new Shop(jar, database)) {
            String[] settings = {"--mortise.uri=" + backend.uri(), "--mortise.options.lease=6s"};
            RunningJar victim = shop.start(settings);
            RunningJar survivor = shop.start(settings);
            deliver(1, EVENTS, victim, survivor);
            assertBookedOnce(shop, EVENTS);

            Shop.hang(victim, "/payments/" + (EVENTS + 1) + "?hang=after-commit", "after-commit");
            Shop.hang(victim, "/payments/" + (EVENTS + 2) + "?hang=before-commit", "before-commit");
            victim.signal("KILL");
            assertBookedOnce(shop, EVENTS + 1);
            deliver(1, EVENTS + 2, survivor);
            assertBookedOnce(shop, EVENTS + 2);

            if (backend.servers().getFirst() instanceof RedisServer redis) {
                redis.ask("FLUSHALL");
            }
            deliver(1, 2 * EVENTS, survivor, shop.start(settings));
            assertBookedOnce(shop, 2 * EVENTS);
        }
    }
}
