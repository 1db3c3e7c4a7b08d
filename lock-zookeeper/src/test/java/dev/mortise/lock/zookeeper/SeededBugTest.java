package dev.mortise.lock.zookeeper;

import dev.mortise.lock.Seeds;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.tck.Fault;
import dev.mortise.lock.tck.Faults;
import dev.mortise.lock.tck.LockTck;
import dev.mortise.lock.tck.Store;
import dev.mortise.lock.zookeeper.internal.connection.Connector;
import dev.mortise.lock.zookeeper.internal.connection.Hosts;
import dev.mortise.lock.zookeeper.internal.connection.Rights;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.apache.zookeeper.AsyncCallback;
import org.apache.zookeeper.Watcher;
import org.apache.zookeeper.ZooKeeper;
import org.apache.zookeeper.client.ZKClientConfig;
import org.junit.jupiter.api.Test;

/** Checks that the kit finds a deliberate bug in the protocol; see {@link Seeds}. */
@Thorough("tests the kit, not the store")
class SeededBugTest {
    /**
     * The bug is to renew with reads, which a partitioned server keeps serving until it notices the partition. The
     * clients connect only to followers, because the bug does not show at the leader.
     */
    @Test
    void renewalWithReadsIsDetected() throws Exception {
        Seeds.assertFound(() -> LockTck.broken(new BuggyStore(), "6.2").keySet());
    }

    /** A store whose clients have the bug, with only the fault that exposes it. */
    private static final class BuggyStore implements Store {
        private final ZooKeeperStore correct = ZooKeeperStore.three("syncLimit=50");
        private final String followers = correct.followers();

        @Override
        public LockBackend connect() {
            return connect(ZooKeeperStore.CALL_TIMEOUT);
        }

        @Override
        public LockBackend connect(Duration callTimeout) {
            return ZooKeeperBackend.open(
                    "zookeeper://mistaken",
                    new Connector(() -> followers, List.of(), new ZKClientConfig(), Rights.parse("", false)) {
                        @Override
                        public ZooKeeper connect(int timeoutMillis, Watcher watcher, Hosts provider)
                                throws IOException {
                            return new ReadingZooKeeper(hosts(), timeoutMillis, watcher, provider);
                        }
                    },
                    "",
                    Duration.ofMillis(300),
                    BackendContext.of(System::nanoTime, callTimeout));
        }

        @Override
        public void evict(String name) {
            correct.evict(name);
        }

        @Override
        public Optional<Faults> faults() {
            return Optional.of(correct.faults.only(Fault.MINORITY_CUT_OFF));
        }

        @Override
        public void close() {
            correct.close();
        }
    }

    /** A handle that silently replaces every {@code setData} with a read. */
    private static final class ReadingZooKeeper extends ZooKeeper {
        ReadingZooKeeper(String hosts, int timeoutMillis, Watcher watcher, Hosts provider) throws IOException {
            super(hosts, timeoutMillis, watcher, false, provider, new ZKClientConfig());
        }

        @Override
        public void setData(
                String path, byte[] data, int version, AsyncCallback.StatCallback callback, Object context) {
            exists(path, false, callback, context);
        }
    }
}
