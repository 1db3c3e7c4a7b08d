package dev.mortise.lock.zookeeper;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowableOfType;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.Holds;
import dev.mortise.lock.Lease;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.spi.Attempt;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.StoreUri;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.ZooDefs;
import org.apache.zookeeper.ZooDefs.Perms;
import org.apache.zookeeper.ZooKeeper;
import org.apache.zookeeper.data.ACL;
import org.apache.zookeeper.data.Id;
import org.apache.zookeeper.data.Stat;
import org.apache.zookeeper.server.auth.DigestAuthenticationProvider;
import org.assertj.core.api.AbstractStringAssert;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests passwords, and the minimal permissions with which every operation works. */
@Thorough("login and permission configuration")
class ZooKeeperRightsTest {
    private static final Duration CALL_TIMEOUT = Duration.ofSeconds(10);
    private static final Duration LEASE = Duration.ofSeconds(30);

    /**
     * The permissions needed on the chroot node that an administrator created, as {@code docs/stores/zookeeper.md}
     * states.
     */
    private static final int RIGHTS = Perms.CREATE;

    private static final String PATH = "/app";

    private static ZooKeeperServer server;

    /** A client with superuser access. */
    private static ZooKeeper inspector;

    @BeforeAll
    static void start() throws Exception {
        server = new ZooKeeperServer(
                "-Dzookeeper.DigestAuthenticationProvider.superDigest=" + digest("super", "administrator"));
        inspector = Inspector.open(server.connectString());
        inspector.addAuthInfo("digest", bytes("super:administrator"));
        // Only the superuser may create top-level nodes.
        Stat unused =
                inspector.setACL("/", new ArrayList<>(List.of(new ACL(Perms.READ, new Id("world", "anyone")))), -1);
    }

    @AfterAll
    static void stop() throws Exception {
        inspector.close();
        server.close();
    }

    @BeforeEach
    void prepare() throws Exception {
        give(PATH, RIGHTS, "least", "secret");
    }

    @AfterEach
    void clean() throws Exception {
        List<String> all = Inspector.all(inspector);
        all.removeIf(path -> path.startsWith("/zookeeper"));
        for (int i = all.size() - 1; i >= 0; i--) {
            delete(all.get(i));
        }
    }

    private static void delete(String path) throws Exception {
        for (String child : children(path)) {
            delete(path + "/" + child);
        }
        try {
            inspector.delete(path, -1);
        } catch (KeeperException.NoNodeException e) {
            // The node is already gone.
        }
    }

    private static List<String> children(String path) throws Exception {
        try {
            return inspector.getChildren(path, false);
        } catch (KeeperException.NoNodeException e) {
            return List.of();
        }
    }

    private static byte[] bytes(String text) {
        return text.getBytes(StandardCharsets.UTF_8);
    }

    private static String digest(String user, String password) throws Exception {
        return DigestAuthenticationProvider.generateDigest(user + ":" + password);
    }

    private static void give(String path, int rights, String user, String password) throws Exception {
        List<ACL> acl = only(rights, user, password);
        if (inspector.exists(path, false) == null) {
            inspector.create(path, new byte[0], acl, CreateMode.PERSISTENT);
        } else {
            inspector.setACL(path, acl, -1);
        }
    }

    /**
     * Returns a mutable list, because ZooKeeper's client calls {@code contains(null)}, which {@code List.of} rejects.
     */
    private static List<ACL> only(int rights, String user, String password) throws Exception {
        return new ArrayList<>(List.of(new ACL(rights, new Id("digest", digest(user, password)))));
    }

    private static LockBackend open(String... options) {
        Map<String, String> all = new HashMap<>();
        for (int i = 0; i < options.length; i += 2) {
            all.put(options[i], options[i + 1]);
        }
        return ProxiedClient.open(server.connectString() + PATH, all, CALL_TIMEOUT);
    }

    private static LockBackend least() {
        return open("user", "least", "password", "secret");
    }

    private static Claim claim(String name) {
        return Holds.claim(name, LEASE);
    }

    private static Grant acquire(LockBackend backend, String name) throws InterruptedException {
        return backend.acquire(claim(name), Duration.ZERO).grant().orElseThrow();
    }

    /** Runs the backend's operations, and asserts that each succeeds. */
    private static void runAllOperations(LockBackend backend) throws Exception {
        Grant held = acquire(backend, "a");
        Claim waiting = claim("a");
        FutureTask<Attempt> wait = new FutureTask<>(() -> backend.acquire(waiting, Duration.ofSeconds(30)));
        Thread waits = new Thread(wait, "waits");
        waits.setDaemon(true);
        waits.start();
        org.awaitility.Awaitility.await()
                .until(() -> !Inspector.of(inspector, waiting).isEmpty());
        assertThat(backend.acquire(claim("a"), Duration.ZERO).grant()).isEmpty();
        assertThat(backend.renew(List.of(held)).live()).hasSize(1);
        assertThat(backend.holder("a").orElseThrow().token()).isEqualTo(held.token());
        assertThat(backend.advance(claim("a"), 5, 5)).isEmpty();
        assertThat(backend.holders("", 10)).containsOnlyKeys("a");
        assertThat(backend.release(held.claim())).isTrue();
        Grant next = wait.get(30, TimeUnit.SECONDS).grant().orElseThrow();
        assertThat(next.token()).isGreaterThan(held.token());
        assertThat(backend.release(next.claim())).isTrue();
    }

    private interface Call {
        void run() throws Exception;
    }

    /** Asserts that the call fails with a store exception, has no effect and reveals no secret. Returns its message. */
    private static AbstractStringAssert<?> refused(Call call, String... secrets) {
        LockStoreException e = catchThrowableOfType(LockStoreException.class, call::run);
        assertThat(e).isNotNull();
        assertThat(e.mayHaveTakenEffect()).isFalse();
        StringWriter trace = new StringWriter();
        e.printStackTrace(new PrintWriter(trace));
        for (String secret : secrets) {
            assertThat(trace.toString()).doesNotContain(secret);
        }
        return assertThat(e.getMessage());
    }

    @Test
    void theListedRightsSuffice() throws Exception {
        try (LockBackend backend = least()) {
            runAllOperations(backend);
            runAllOperations(backend);
        }
        try (LockBackend another = least()) {
            runAllOperations(another);
        }
    }

    /** The user needs no permission on the chroot node if the root already exists. */
    @Test
    void aRootThatAnAdministratorMadeSuffices() throws Exception {
        give(PATH, Perms.ADMIN, "somebody", "else");
        inspector.create(
                PATH + "/mortise",
                bytes("mortise 1"),
                only(Perms.READ | Perms.CREATE, "least", "secret"),
                CreateMode.PERSISTENT);
        try (LockBackend backend = least()) {
            runAllOperations(backend);
        }
    }

    /** Only the logged-in user has access to the nodes that the backend creates. */
    @Test
    void nodesArePrivateToTheirUser() throws Exception {
        try (LockBackend backend = least()) {
            Grant held = acquire(backend, "a");
            List<String> made = new ArrayList<>(Inspector.all(inspector));
            made.removeIf(path -> path.startsWith("/zookeeper") || path.equals(PATH));
            assertThat(made).hasSizeGreaterThanOrEqualTo(2);
            for (String path : made) {
                assertThat(inspector.getACL(path, null))
                        .as(path)
                        .extracting(acl ->
                                acl.getId().getScheme() + ":" + acl.getId().getId())
                        .containsOnly("digest:" + digest("least", "secret"));
            }
            ZooKeeper stranger = Inspector.open(server.connectString());
            try {
                stranger.addAuthInfo("digest", bytes("least:guessed"));
                for (String path : made) {
                    assertThatThrownBy(() -> stranger.delete(path, -1)).isInstanceOf(KeeperException.class);
                    assertThatThrownBy(() -> stranger.setData(path, new byte[0], -1))
                            .isInstanceOf(KeeperException.NoAuthException.class);
                    assertThatThrownBy(() -> stranger.getData(path, false, null))
                            .isInstanceOf(KeeperException.NoAuthException.class);
                    assertThatThrownBy(() -> stranger.create(
                                    path + "/x", new byte[0], ZooDefs.Ids.CREATOR_ALL_ACL, CreateMode.PERSISTENT))
                            .isInstanceOf(KeeperException.class);
                }
            } finally {
                stranger.close();
            }
            assertThat(backend.renew(List.of(held)).live()).hasSize(1);
            assertThat(backend.release(held.claim())).isTrue();
        }
    }

    /** The error for a missing permission names the code, the node, and the page that lists the permissions. */
    @Test
    void aMissingRightIsNamed() throws Exception {
        give(PATH, Perms.ALL & ~RIGHTS & ~Perms.ADMIN, "least", "secret");
        refused(() -> least().close(), "secret")
                .contains("NOAUTH", PATH + "/mortise", "docs/stores/zookeeper.md", "user and password");
        // The chroot does not exist, and the user may not create it.
        refused(
                        () -> ProxiedClient.open(
                                        server.connectString() + "/other/deeper",
                                        Map.of("user", "least", "password", "secret"),
                                        CALL_TIMEOUT)
                                .close(),
                        "secret")
                .contains("NOAUTH", "/other", "docs/stores/zookeeper.md");
    }

    /** After a permission is revoked, calls that need it fail at once, and an existing hold continues. */
    @Test
    void revokedPermissionFailsTheNextAcquire() throws Exception {
        try (LockBackend backend = least()) {
            Grant held = acquire(backend, "a");
            inspector.setACL(PATH + "/mortise", only(Perms.READ, "least", "secret"), -1);
            refused(() -> acquire(backend, "new name"), "secret")
                    .contains("NOAUTH", PATH + "/mortise", "docs/stores/zookeeper.md");
            assertThat(backend.renew(List.of(held)).live()).hasSize(1);
            assertThat(backend.release(held.claim())).isTrue();
        }
    }

    @Test
    void aRotatedPasswordFileKeepsTheClientWorking(@TempDir Path folder) throws Exception {
        Path file = Files.writeString(folder.resolve("password"), "secret");
        Map<String, String> login = Map.of("user", "least", "password-file", file.toString());
        try (LockClient locks = LockClient.connect("zookeeper://" + server.connectString() + PATH, login);
                Lease held = locks.lock("held").acquire()) {
            Files.writeString(file, "rotated");
            give(PATH + "/mortise", Perms.ALL, "least", "rotated");

            assertThat(locks.lock("new session")
                            .withLease(Duration.ofSeconds(5))
                            .tryRun(lease -> {}))
                    .isTrue();
            // The running session learns of the rotation from its first refusal.
            await().ignoreException(LockStoreException.class)
                    .until(() -> locks.lock("same session").tryRun(lease -> {}));
            assertThat(held.release()).isTrue();
        }
    }

    /** ZooKeeper accepts any password. A wrong one is a different identity, which has no permissions. */
    @Test
    void wrongPasswordIsReportedButNotShown() throws Exception {
        try (LockBackend right = least()) {
            Grant held = acquire(right, "a");
            for (String[] options : List.of(
                    new String[] {"user", "least", "password", "wr0ng-p@ss"},
                    new String[] {"user", "nobody", "password", "secret"},
                    new String[] {})) {
                refused(
                                () -> {
                                    try (LockBackend backend = open(options)) {
                                        acquire(backend, "a");
                                    }
                                },
                                "wr0ng-p@ss",
                                "secret")
                        .contains("NOAUTH", PATH + "/mortise", "user and password");
            }
            assertThat(right.renew(List.of(held)).live()).hasSize(1);
            assertThat(right.release(held.claim())).isTrue();
        }
        assertThatThrownBy(() -> open("user", "least"))
                .isInstanceOf(IllegalArgumentException.class)
                .hasMessageContaining("user is given without a password");
    }

    @Test
    void passwordsWithSpecialCharactersWork() throws Exception {
        for (String password :
                List.of("secret", "p@ss:w/rd?#%&= +", "w\u00f6rd\u20ac\ud83d\ude00", "\"'\\ \t$(x)`", "a,b;c")) {
            give(PATH, RIGHTS, "us\u00e9r@x", password);
            try (LockBackend backend = open("user", "us\u00e9r@x", "password", password)) {
                Grant held = acquire(backend, "p");
                assertThat(backend.release(held.claim())).isTrue();
                assertThat(backend.toString()).doesNotContain(password);
            }
            String encoded = URLEncoder.encode(password, StandardCharsets.UTF_8).replace("+", "%20");
            String uri = "zookeeper://us%C3%A9r%40x:" + encoded + "@" + server.connectString() + PATH;
            try (LockBackend backend = new ZooKeeperProvider()
                    .open(StoreUri.parse(uri, Map.of()), BackendContext.of(System::nanoTime, CALL_TIMEOUT))) {
                Grant held = acquire(backend, "p");
                assertThat(backend.release(held.claim())).isTrue();
                assertThat(backend.toString()).doesNotContain(password).doesNotContain(encoded);
            }
            clean();
        }
    }

    /** The server refuses clients that do not log in. */
    @Test
    void serverThatRequiresALoginWorks() throws Exception {
        try (ZooKeeperServer strict = new ZooKeeperServer("enforce.auth.enabled=true", "enforce.auth.schemes=digest")) {
            try (LockBackend backend =
                    ProxiedClient.open(strict.connectString(), Map.of("user", "u", "password", "p"), CALL_TIMEOUT)) {
                Grant held = acquire(backend, "a");
                assertThat(backend.renew(List.of(held)).live()).hasSize(1);
                assertThat(backend.release(held.claim())).isTrue();
            }
            refused(() -> {
                        try (LockBackend backend = ProxiedClient.open(strict.connectString(), Map.of(), CALL_TIMEOUT)) {
                            acquire(backend, "a");
                        }
                    })
                    .contains(strict.connectString(), "user and password");
        }
    }
}
