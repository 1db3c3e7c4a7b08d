package dev.mortise.lock.bench;

import dev.mortise.lock.bench.Session.LockHandle;
import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import io.etcd.jetcd.KV;
import io.etcd.jetcd.KeyValue;
import io.etcd.jetcd.Watch;
import io.etcd.jetcd.kv.TxnResponse;
import io.etcd.jetcd.op.Op;
import io.etcd.jetcd.options.GetOption;
import io.etcd.jetcd.options.PutOption;
import io.etcd.jetcd.options.WatchOption;
import java.io.IOException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeSet;
import java.util.UUID;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.ZooDefs;
import org.apache.zookeeper.ZooKeeper;

/**
 * The floors of a hand-off on etcd and ZooKeeper: one delete, and one notification to the next waiter. A waiter assumes
 * that it holds the lock when its predecessor goes, which is wrong if that predecessor only gave up.
 */
final class BareQueues {
    private BareQueues() {}

    static Session etcd(Target target) throws Exception {
        Client client = EtcdPeers.connect(target);
        KV kv = client.getKVClient();
        return name -> new LockHandle() {
            private final ByteSequence prefix = EtcdPeers.bytes("queue/" + name + "/");
            private final ByteSequence key =
                    prefix.concat(EtcdPeers.bytes(UUID.randomUUID().toString()));
            private final Deletions deletions = new Deletions();
            private final Watch.Watcher watcher = deletions.watch(client, prefix);
            private final GetOption newestTwo = GetOption.builder()
                    .isPrefix(true)
                    .withSortField(GetOption.SortTarget.CREATE)
                    .withSortOrder(GetOption.SortOrder.DESCEND)
                    .withLimit(2)
                    .build();

            @Override
            public void acquire() throws Exception {
                TxnResponse joined = kv.txn()
                        .Then(Op.put(key, ByteSequence.EMPTY, PutOption.DEFAULT), Op.get(prefix, newestTwo))
                        .commit()
                        .get();
                List<KeyValue> newest = joined.getGetResponses().get(0).getKvs();
                if (newest.size() == 2) {
                    deletions.await(newest.get(1).getKey(), joined.getHeader().getRevision());
                }
            }

            @Override
            public void release() throws Exception {
                kv.delete(key).get();
            }

            @Override
            public void close() {
                watcher.close();
            }
        };
    }

    /** One standing watch, because etcd serves a watch that starts in the past only every 100 ms. */
    private static final class Deletions {
        private final Map<ByteSequence, Long> revisions = new HashMap<>();

        Watch.Watcher watch(Client client, ByteSequence prefix) throws InterruptedException {
            CountDownLatch created = new CountDownLatch(1);
            WatchOption deletes = WatchOption.builder()
                    .isPrefix(true)
                    .withNoPut(true)
                    .withCreateNotify(true)
                    .build();
            Watch.Watcher watcher = client.getWatchClient().watch(prefix, deletes, response -> {
                created.countDown();
                response.getEvents().forEach(event -> add(event.getKeyValue()));
            });
            if (!created.await(60, TimeUnit.SECONDS)) {
                throw new IllegalStateException("etcd did not create the watch within 60 s");
            }
            return watcher;
        }

        private synchronized void add(KeyValue deleted) {
            revisions.put(deleted.getKey(), deleted.getModRevision());
            notifyAll();
        }

        synchronized void await(ByteSequence key, long after) throws InterruptedException {
            while (revisions.getOrDefault(key, 0L) <= after) {
                wait();
            }
        }
    }

    static Session zooKeeper(Target target) throws IOException, InterruptedException {
        ZooKeeper client = Floors.zooKeeper(target);
        return name -> {
            String parent = "/queue-" + name;
            try {
                client.create(parent, new byte[0], ZooDefs.Ids.OPEN_ACL_UNSAFE, CreateMode.PERSISTENT);
            } catch (KeeperException.NodeExistsException e) {
                // Another client created the node first.
            }
            return new LockHandle() {
                private String node = "";

                @Override
                public void acquire() throws KeeperException, InterruptedException {
                    node = client.create(
                            parent + "/n", new byte[0], ZooDefs.Ids.OPEN_ACL_UNSAFE, CreateMode.EPHEMERAL_SEQUENTIAL);
                    String ahead =
                            new TreeSet<>(client.getChildren(parent, false)).lower(node.substring(parent.length() + 1));
                    CountDownLatch gone = new CountDownLatch(1);
                    if (ahead != null && client.exists(parent + "/" + ahead, event -> gone.countDown()) != null) {
                        gone.await();
                    }
                }

                @Override
                public void release() throws KeeperException, InterruptedException {
                    client.delete(node, -1);
                }
            };
        };
    }
}
