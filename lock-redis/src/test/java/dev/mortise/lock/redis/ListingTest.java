package dev.mortise.lock.redis;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.QuietLog;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.LockBackend;
import java.time.Duration;
import java.util.Map;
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
}
