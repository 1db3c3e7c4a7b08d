package dev.mortise.lock.cli;

import dev.mortise.lock.Slow;
import dev.mortise.lock.redis.RedisServer;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** {@code mortise run} on one Redis. */
@Slow("rules 3.1, 6.2 and 6.8 cover the store; OutliveTest covers the guardian; adds the two together")
class RedisOutliveTest extends OutliveContract {
    private final RedisServer server = new RedisServer("--appendonly", "yes", "--appendfsync", "always");

    @AfterEach
    void stop() {
        server.close();
    }

    @Override
    List<String> store() {
        return List.of("--store", "redis://127.0.0.1:" + server.port());
    }

    @Override
    void loseStore() {
        server.signal("STOP");
    }

    @Override
    void bringStoreBack() {
        server.signal("CONT");
    }

    @Test
    void noStore() throws Exception {
        server.kill();
        assertUnreachable("redis://127.0.0.1:" + server.port());
    }
}
