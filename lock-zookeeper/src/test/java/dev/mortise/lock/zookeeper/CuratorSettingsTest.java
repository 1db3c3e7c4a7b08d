package dev.mortise.lock.zookeeper;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.mortise.lock.Holds;
import dev.mortise.lock.Lease;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.tck.TcpProxy;
import java.lang.reflect.Field;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.api.ACLProvider;
import org.apache.curator.framework.state.ConnectionState;
import org.apache.curator.retry.RetryOneTime;
import org.apache.curator.utils.ZKPaths;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.WatchedEvent;
import org.apache.zookeeper.Watcher;
import org.apache.zookeeper.ZooDefs;
import org.apache.zookeeper.ZooKeeper;
import org.apache.zookeeper.common.ZKConfig;
import org.apache.zookeeper.data.ACL;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Locks honour the chroot, namespace, logins and ACLs of the application's Curator client. */
class CuratorSettingsTest {
    private static ZooKeeperServer server;

    @BeforeAll
    static void start() {
        server = new ZooKeeperServer();
    }

    @AfterAll
    static void stop() {
        server.close();
    }

    private static CuratorFramework started(String chroot, CuratorFrameworkFactory.Builder builder) throws Exception {
        if (chroot.length() > 1) {
            try (ZooKeeper inspector = Inspector.open(server.connectString())) {
                ZKPaths.mkdirs(inspector, chroot);
            }
        }
        CuratorFramework curator = builder.connectString(server.connectString() + chroot)
                .retryPolicy(new RetryOneTime(100))
                .build();
        curator.start();
        return curator;
    }

    @ParameterizedTest
    @CsvSource({"/app,,/app", "/a/b,c/d,/a/b/c/d", "/,e,/e", "/mortise,,/mortise"})
    void chrootAndNamespaceEqualThePathOfAUri(String chroot, String namespace, String path) throws Exception {
        try (CuratorFramework curator =
                        started(chroot, CuratorFrameworkFactory.builder().namespace(namespace));
                LockClient own =
                        LockClient.builder(ZooKeeperLocks.over(curator)).build();
                LockClient byUri = LockClient.connect("zookeeper://" + server.connectString() + path)) {
            Lease lease = own.lock("name").tryAcquire().orElseThrow();
            assertThat(byUri.lock("name").tryAcquire()).isEmpty();
            lease.close();
            assertThat(byUri.lock("name").tryAcquire()).isPresent();
        }
    }

    /** The factory stands in for the lookup of the record, so that the test sends no DNS query. */
    @Test
    void anSrvRecordIsNotTakenForAHost() {
        try (CuratorFramework curator = CuratorFrameworkFactory.builder()
                .connectString("dns-srv://_zookeeper._tcp.example.invalid")
                .zookeeperFactory((_, timeout, watcher, _) -> new ZooKeeper(server.connectString(), timeout, watcher))
                .retryPolicy(new RetryOneTime(100))
                .build()) {
            curator.start();
            assertThatThrownBy(() -> ZooKeeperLocks.over(curator))
                    .isInstanceOf(IllegalArgumentException.class)
                    .hasMessageContainingAll("dns-srv://", "list the servers");
        }
    }

    @Test
    void loginsAndAclProviderApply() throws Exception {
        Set<String> asked = ConcurrentHashMap.newKeySet();
        ACLProvider provider = new ACLProvider() {
            @Override
            public List<ACL> getDefaultAcl() {
                return List.of(ZooDefs.Ids.CREATOR_ALL_ACL.get(0), ZooDefs.Ids.READ_ACL_UNSAFE.get(0));
            }

            @Override
            public List<ACL> getAclForPath(String path) {
                asked.add(path);
                return getDefaultAcl();
            }
        };
        try (CuratorFramework curator = started(
                        "/secured",
                        CuratorFrameworkFactory.builder()
                                .namespace("space")
                                .aclProvider(provider)
                                .authorization("digest", "user:secret".getBytes(StandardCharsets.UTF_8)));
                LockClient client =
                        LockClient.builder(ZooKeeperLocks.over(curator)).build();
                Lease lease = client.lock("name").acquire()) {
            String container = "/mortise/" + lease.name();
            for (String path : List.of(
                    "/mortise",
                    container,
                    container + "/" + curator.getChildren().forPath(container).get(0))) {
                assertThat(curator.getACL().forPath(path))
                        .extracting(acl -> acl.getId().getScheme() + " " + acl.getPerms())
                        .containsExactlyInAnyOrder("digest " + ZooDefs.Perms.ALL, "world " + ZooDefs.Perms.READ);
            }
            assertThat(asked).contains("/space/mortise/name");
        }
    }

    /** Uses reflection, because ZooKeeper's configuration cannot list its settings. */
    private static List<Object> state(CuratorFramework curator) throws Exception {
        ZooKeeper handle = curator.getZookeeperClient().getZooKeeper();
        Field properties = ZKConfig.class.getDeclaredField("properties");
        properties.setAccessible(true);
        return List.of(
                curator.getState(),
                curator.getNamespace(),
                curator.getZookeeperClient().getCurrentConnectionString(),
                handle,
                handle.getSessionId(),
                handle.getSessionTimeout(),
                handle.whoAmI(),
                properties.get(handle.getClientConfig()).toString(),
                curator.checkExists().forPath("/own"));
    }

    @Test
    void noOperationChangesTheApplicationsClient() throws Throwable {
        try (TcpProxy network = new TcpProxy(server.port());
                CuratorFramework curator = CuratorFrameworkFactory.builder()
                        .connectString("127.0.0.1:" + network.port())
                        .namespace("borrowed")
                        .authorization("digest", "user:secret".getBytes(StandardCharsets.UTF_8))
                        .retryPolicy(new RetryOneTime(100))
                        .build()) {
            List<ConnectionState> changes = new CopyOnWriteArrayList<>();
            curator.getConnectionStateListenable().addListener((client, change) -> changes.add(change));
            curator.start();
            curator.create().withMode(CreateMode.EPHEMERAL).forPath("/own");
            CompletableFuture<WatchedEvent> event = new CompletableFuture<>();
            curator.checkExists().usingWatcher((Watcher) event::complete).forPath("/own");
            List<Object> before = state(curator);
            long opened = System.nanoTime();

            LockBackend locks = ZooKeeperLocks.over(curator);
            Duration lease = Duration.ofSeconds(30);
            Grant held = locks.acquire(Holds.claim("a", lease), Duration.ZERO)
                    .grant()
                    .orElseThrow();
            List<Executable> operations = List.of(
                    () -> assertThat(locks.renew(List.of(held)).live()).hasSize(1),
                    () -> assertThat(locks.acquire(Holds.claim("a", lease), Duration.ofMillis(200))
                                    .grant())
                            .isEmpty(),
                    () -> assertThat(locks.holder("a")).isPresent(),
                    () -> assertThat(locks.holders("", 10)).hasSize(1),
                    () -> assertThat(locks.advance(held.claim(), 0, 1)).isEmpty(),
                    () -> assertThat(locks.release(held.claim())).isTrue(),
                    () -> {
                        network.refuse(true);
                        AutoCloseable dropped = network.dropSilently(opened);
                        assertThatThrownBy(() -> locks.acquire(Holds.claim("b", lease), Duration.ZERO))
                                .isInstanceOf(LockStoreException.class);
                        dropped.close();
                        network.heal();
                    },
                    locks::close);
            for (Executable operation : operations) {
                operation.execute();
                assertThat(state(curator))
                        .as("after operation %d", operations.indexOf(operation))
                        .isEqualTo(before);
            }

            assertThat(changes).containsExactly(ConnectionState.CONNECTED);
            curator.delete().forPath("/own");
            assertThat(event.get(1, TimeUnit.MINUTES).getType()).isEqualTo(Watcher.Event.EventType.NodeDeleted);
        }
    }
}
