package dev.mortise.lock.redlock;

import dev.mortise.lock.Thorough;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.tck.Store;
import dev.mortise.lock.tck.testing.OwnClientStore;
import dev.mortise.lock.tck.testing.StoreTck;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import org.redisson.Redisson;
import org.redisson.api.RedissonClient;
import org.redisson.config.Config;

/** Runs the kit against {@link RedlockLocks#over}. */
@Thorough
class RedlockOverRedissonTckTest extends StoreTck {
    @Override
    protected Store store() {
        return new OwnClientStore<>(
                new FiveServers(), "Redisson", Deployment.CALL_TIMEOUT, RedlockOverRedissonTckTest::connect);
    }

    private static LockBackend connect(FiveServers store, BackendContext context, Consumer<Runnable> onClose) {
        List<RedissonClient> clients = new ArrayList<>();
        for (int port : store.ports()) {
            // The pools are small, because the kit opens about a hundred Redisson clients at once.
            Config config = new Config().setThreads(1).setNettyThreads(1);
            config.useSingleServer()
                    .setAddress("redis://127.0.0.1:" + port)
                    .setRetryAttempts(0)
                    .setConnectionMinimumIdleSize(1)
                    .setSubscriptionConnectionMinimumIdleSize(0);
            RedissonClient client = Redisson.create(config);
            onClose.accept(client::shutdown);
            clients.add(client);
        }
        return RedlockLocks.over(clients, store.options(), context);
    }
}
