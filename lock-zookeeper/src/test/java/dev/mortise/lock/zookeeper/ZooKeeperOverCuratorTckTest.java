package dev.mortise.lock.zookeeper;

import dev.mortise.lock.Thorough;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.tck.Store;
import dev.mortise.lock.tck.testing.OwnClientStore;
import dev.mortise.lock.tck.testing.StoreTck;
import java.util.List;
import java.util.function.Consumer;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.retry.RetryOneTime;

/** Runs the kit on {@link ZooKeeperLocks#over}. */
@Thorough
class ZooKeeperOverCuratorTckTest extends StoreTck {
    @Override
    protected Store store() {
        return new OwnClientStore<>(
                isShortRun() ? new ZooKeeperStore() : ZooKeeperStore.three(),
                "Curator",
                ZooKeeperStore.CALL_TIMEOUT,
                ZooKeeperOverCuratorTckTest::connect);
    }

    private static LockBackend connect(ZooKeeperStore store, BackendContext context, Consumer<Runnable> onClose) {
        CuratorFramework client = CuratorFrameworkFactory.builder()
                .connectString(store.hosts())
                // Tracking would replace the addresses of the fault-injecting proxies with the servers' own.
                .ensembleTracker(false)
                .retryPolicy(new RetryOneTime(100))
                .build();
        onClose.accept(client::close);
        client.start();
        return ZooKeeperLocks.over(client, List.of(), context);
    }
}
