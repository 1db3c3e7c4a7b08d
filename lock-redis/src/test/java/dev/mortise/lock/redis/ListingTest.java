package dev.mortise.lock.redis;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.QuietLog;
import dev.mortise.lock.internal.call.Combiner;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.tck.TcpProxy;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.LongSupplier;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;

@ExtendWith(QuietLog.class)
class ListingTest {
    private static final String FILL =
            "for i = 1, 2500 do redis.call('SET', ARGV[1] .. i .. '}:lock', '1:600000:7:owner') end return 1";

    /** A scan of several pages finds every lock, and no other key that matches its pattern. */
    @Test
    void scanFindsOnlyLocksOfItsPrefix() {
        try (RedisServer server = new RedisServer();
                LockBackend backend = RedisStore.connect(server.port(), Duration.ofSeconds(10), Map.of())) {
            server.ask("EVAL", FILL, "0", "mortise:{held");
            server.ask("EVAL", FILL, "0", "other:{held");
            server.ask("SET", "mortise:{100%}:lock", "foreign");
            backend.release(Claim.of("gone", "x}:lock", Duration.ofSeconds(1)));
            assertThat(backend.holders("", 10_000).keySet()).hasSize(2500).allMatch(name -> name.startsWith("held"));
        }
    }

    /** The server has no script yet, so the first pipeline is refused. */
    @Test
    void aHundredThousandNamesTakeUnderAThousandRoundTrips() throws Exception {
        try (RedisServer server = new RedisServer();
                TcpProxy proxy = new TcpProxy(server.port());
                LockBackend backend = RedisStore.connect(proxy.port(), Duration.ofSeconds(10), Map.of())) {
            server.ask("EVAL", FILL.replace("2500", "100000"), "0", "mortise:{order-");
            server.ask("SCRIPT", "FLUSH");
            AtomicInteger trips = new AtomicInteger();
            proxy.loseReplyTo(request -> {
                // A long pipeline can arrive in several parts, of which the first begins with a command.
                trips.addAndGet(request.startsWith("*") ? 1 : 0);
                return false;
            });
            assertThat(backend.holders("", 200_000)).hasSize(100_000);
            assertThat(trips).hasValueBetween(100, 999);

            server.ask("SCRIPT", "FLUSH");
            trips.set(0);
            assertThat(backend.holders("", 200)).hasSize(200);
            assertThat(trips).as("with a limit").hasValueLessThan(10);
        }
    }

    @Test
    void aPipelineOfLongNamesFitsInOneBatch() throws Exception {
        try (RedisServer server = new RedisServer();
                LockBackend backend = RedisStore.connect(server.port(), Duration.ofSeconds(10), Map.of())) {
            server.ask("EVAL", FILL, "0", "mortise:{" + "%20".repeat(500));
            LongSupplier received = () -> Long.parseLong(server.info("stats").get("total_net_input_bytes"));
            assertThat(backend.holder("loads the script")).isEmpty();
            long before = received.getAsLong();
            assertThat(backend.holders("", 1)).hasSize(1);
            assertThat(received.getAsLong() - before).isLessThan(Combiner.BATCH_BYTES + 4000);
            assertThat(backend.holders("", 10_000)).hasSize(2500);
        }
    }
}
