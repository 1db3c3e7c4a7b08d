package dev.mortise.lock.zookeeper;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.Lease;
import dev.mortise.lock.LockClient;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.api.ACLProvider;
import org.apache.curator.retry.RetryOneTime;
import org.apache.curator.utils.ZKPaths;
import org.apache.zookeeper.ZooDefs;
import org.apache.zookeeper.ZooKeeper;
import org.apache.zookeeper.data.ACL;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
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
            try (ZooKeeper eye = Eye.open(server.connectString())) {
                ZKPaths.mkdirs(eye, chroot);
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
}
