package dev.mortise.lock.cli;

import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.mortise.lock.Lease;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.etcd.EtcdServer;
import dev.mortise.lock.jdbc.JdbcFence;
import dev.mortise.lock.redis.RedisServer;
import java.sql.Connection;
import java.sql.DriverManager;
import org.junit.jupiter.api.Test;

/** The steps of {@code docs/operation.md}, from Redis to etcd and back. */
@Thorough
class StoreChangeTest {
    private static long token(String uri) throws InterruptedException {
        try (LockClient client = LockClient.connect(uri)) {
            return client.lock("x").call(Lease::token);
        }
    }

    @Test
    void newEpochPassesTheFenceAndTheOldStoreDoesNot() throws Exception {
        try (RedisServer redisServer = new RedisServer();
                EtcdServer etcdServer = new EtcdServer();
                Connection data = DriverManager.getConnection("jdbc:sqlite::memory:")) {
            String redis = "redis://127.0.0.1:" + redisServer.port();
            String etcd = "etcd://127.0.0.1:" + etcdServer.port();
            JdbcFence fence = new JdbcFence();
            data.setAutoCommit(false);
            fence.check(data, "x", token(redis));
            assertThatThrownBy(() -> fence.check(data, "x", token(etcd)))
                    .hasMessageContainingAll("moved to another store", "token-epoch=1")
                    .hasMessageNotContaining("another owner");

            fence.check(data, "x", token(etcd + "?token-epoch=1"));
            assertThatThrownBy(() -> fence.check(data, "x", token(redis)))
                    .hasMessageContaining("from an earlier store");

            long late = token(redis + "?token-epoch=2");
            fence.check(data, "x", token(redis + "?token-epoch=2"));
            assertThatThrownBy(() -> fence.check(data, "x", late)).hasMessageContaining("another owner");
            assertThatThrownBy(() -> fence.check(data, "x", token(etcd + "?token-epoch=1")))
                    .hasMessageContaining("from an earlier store");
        }
    }
}
