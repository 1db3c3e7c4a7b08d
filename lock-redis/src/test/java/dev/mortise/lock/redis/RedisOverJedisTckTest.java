package dev.mortise.lock.redis;

import dev.mortise.lock.Thorough;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.tck.Store;
import dev.mortise.lock.tck.testing.OwnClientStore;
import dev.mortise.lock.tck.testing.StoreTck;
import java.util.function.Consumer;
import redis.clients.jedis.RedisClient;

/** Runs the kit against {@link RedisLocks#over}. */
@Thorough
class RedisOverJedisTckTest extends StoreTck {
    @Override
    protected Store store() {
        return new OwnClientStore<>(
                RedisStore.forTheKit(), "Jedis", RedisStore.CALL_TIMEOUT, RedisOverJedisTckTest::connect);
    }

    private static LockBackend connect(RedisStore store, BackendContext context, Consumer<Runnable> onClose) {
        RedisClient client = RedisClient.builder()
                .hostAndPort("127.0.0.1", store.network.port())
                .build();
        onClose.accept(client::close);
        return RedisLocks.over(client, StoredLayout.PREFIX, context);
    }
}
