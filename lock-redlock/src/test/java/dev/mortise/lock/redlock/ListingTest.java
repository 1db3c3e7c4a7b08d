package dev.mortise.lock.redlock;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.redis.RedisServer;
import dev.mortise.lock.spi.LockBackend;
import org.junit.jupiter.api.Test;

class ListingTest {
    private static final String FILL =
            "for i = 1, ARGV[2] do redis.call('SET', ARGV[1] .. i, 'owner 7', 'PX', 600000) end return 1";

    /** Exactly the claims of a majority are listed, over scans of different lengths and with a minority down. */
    @Test
    void majorityDecides() {
        try (Deployment five = new Deployment(5).patient()) {
            five.initialise();
            LockBackend client = five.client();
            for (RedisServer server : five.servers.subList(0, 3)) {
                server.ask("EVAL", FILL, "0", StoredLayout.lock("held"), "2500");
            }
            for (RedisServer server : five.servers.subList(2, 4)) {
                server.ask("EVAL", FILL, "0", StoredLayout.lock("stray"), "4000");
            }
            five.servers.get(4).kill();
            assertThat(client.holders("", 10_000).keySet()).hasSize(2500).allMatch(name -> name.startsWith("held"));
            five.servers.get(0).kill();
            five.servers.get(1).kill();
            assertThatThrownBy(() -> client.holders("", 10))
                    .isInstanceOf(LockStoreException.class)
                    .hasMessageContaining("no majority");
        }
    }
}
