package dev.mortise.lock.zookeeper;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.internal.concurrent.Threads;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.Renewal;
import dev.mortise.lock.tck.TcpProxy;
import dev.mortise.lock.zookeeper.internal.connection.Connector;
import dev.mortise.lock.zookeeper.internal.connection.Rights;
import dev.mortise.lock.zookeeper.internal.connection.Session;
import dev.mortise.lock.zookeeper.internal.connection.Session.Reply;
import dev.mortise.lock.zookeeper.internal.connection.Sessions;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.FutureTask;
import org.apache.zookeeper.KeeperException.Code;
import org.apache.zookeeper.client.ZKClientConfig;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;

/** Tests the requests that are pending when a session ends, whose callbacks ZooKeeper runs under a lock of its own. */
class EndedSessionTest {
    private static final Duration LEASE = Duration.ofSeconds(30);
    private static final Duration LONGEST = Duration.ofSeconds(60);

    private static ZooKeeperStore store;

    @BeforeAll
    static void start() {
        store = new ZooKeeperStore();
    }

    @AfterAll
    static void stop() {
        store.close();
    }

    @AfterEach
    void heal() {
        store.network.heal();
    }

    @Test
    void aRenewalThatLearnsOfTheExpiryEndsEveryLease() throws Exception {
        try (ZooKeeperBackend backend = store.connect(LONGEST)) {
            List<Grant> grants = new ArrayList<>();
            for (int i = 0; i < 300; i++) {
                grants.add(granted(backend, "name-" + i));
            }
            String container = new StoredLayout("").container("name-0");
            expireUnnoticed(container + "/"
                    + store.administrator().getChildren(container, false).getFirst());
            FutureTask<Renewal> renewal = new FutureTask<>(() -> backend.renew(grants));
            Thread renewer = Threads.start("test-renewal", renewal);
            await().atMost(LONGEST).until(() -> renewer.getState() == Thread.State.TIMED_WAITING);
            store.network.heal();
            assertThat(renewal)
                    .succeedsWithin(LONGEST)
                    .satisfies(result -> assertThat(result.ended()).containsExactlyInAnyOrderElementsOf(grants));
            assertThat(backend.renew(List.of(granted(backend, "name-0"))).live())
                    .hasSize(1);
        }
    }

    @Test
    void aCallbackAndAnotherThreadSendAtOnceAfterTheExpiry() throws Exception {
        Session session = connect(List.of());
        try {
            expireUnnoticed(Objects.requireNonNull(
                    session.create("/node-", new byte[0]).get().path()));
            CompletableFuture<Reply> second = afterTheExpiry(session).thenCompose(_ -> {
                Thread other = Threads.start("test-request", () -> {
                    session.removeWatch("/", _ -> {});
                    var _ = session.exists("/");
                });
                await().atMost(LONGEST).until(() -> !other.isAlive() || other.getState() == Thread.State.BLOCKED);
                session.removeWatch("/", _ -> {});
                return session.exists("/");
            });
            store.network.heal();
            assertThat(second).succeedsWithin(LONGEST).matches(reply -> reply.is(Code.SESSIONEXPIRED));
        } finally {
            Sessions.closeElsewhere(session, LONGEST.toNanos());
        }
    }

    @Test
    void aRequestAfterARefusedLoginNamesTheRefusal() throws Exception {
        Session session = connect(List.of(new Connector.Login("unknown-scheme", new byte[] {1})));
        try {
            await().atMost(LONGEST).until(session.state()::isRefused);
            assertThat(session.exists("/")).succeedsWithin(LONGEST).matches(reply -> reply.is(Code.AUTHFAILED));
        } finally {
            Sessions.closeElsewhere(session, LONGEST.toNanos());
        }
    }

    private static Grant granted(ZooKeeperBackend backend, String name) throws InterruptedException {
        return backend.acquire(Claim.of(name, "test~" + UUID.randomUUID(), LEASE), Duration.ZERO)
                .grant()
                .orElseThrow();
    }

    private static Session connect(List<Connector.Login> logins) throws IOException {
        return new Session(
                new Connector(store::hosts, logins, new ZKClientConfig(), Rights.parse("", false)),
                LEASE.toNanos(),
                (int) LONGEST.toMillis(),
                1,
                BackendContext.of(System::nanoTime, LONGEST));
    }

    /** Ends the node's session. Its client learns of that only when the network heals. */
    private static void expireUnnoticed(String path) {
        store.network.requests(TcpProxy.Mode.HOLD);
        Inspector.expireOwner(store.administrator(), store.server.connectString(), path);
    }

    /** Repeats a request for as long as it only loses its connection. */
    private static CompletableFuture<Reply> afterTheExpiry(Session session) {
        return session.exists("/")
                .thenCompose(reply ->
                        reply.isRetryable() ? afterTheExpiry(session) : CompletableFuture.completedFuture(reply));
    }
}
