package dev.mortise.lock.redis;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.QuietLog;
import dev.mortise.lock.Stopwatch;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.spi.Attempt;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.Renewal;
import dev.mortise.lock.tck.TcpProxy;
import java.io.IOException;
import java.io.OutputStream;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;

/** When the network, the server or the caller fails, every call ends in time and no claim is forgotten. */
@ExtendWith(QuietLog.class)
@Thorough
class FaultsTest {
    private static final Duration SHORT_TIMEOUT = Duration.ofSeconds(1);

    private RedisStore store;
    private RedisBackend near;
    private RedisBackend far;
    private final ExecutorService threads = Executors.newCachedThreadPool();

    @BeforeEach
    void start() throws InterruptedException {
        store = new RedisStore();
        // The near client connects directly, and the far one through the proxy that injects faults.
        near = RedisStore.connect(store.server.port(), RedisStore.CALL_TIMEOUT, Map.of());
        far = store.connect();
        Grant grant = acquire(near, "scripts");
        near.renew(List.of(grant));
        near.adopt(grant, ScriptsTest.claim("scripts")).ifPresent(heir -> near.release(heir.claim()));
    }

    @AfterEach
    void stop() throws InterruptedException {
        store.server.signal("CONT");
        threads.shutdownNow();
        far.close();
        near.close();
        store.close();
        assertThat(threads.awaitTermination(20, TimeUnit.SECONDS)).isTrue();
    }

    /** Reconnects with a short call timeout, for a test that waits until a call times out. */
    private void useShortCallTimeout() {
        far.close();
        far = store.connect(SHORT_TIMEOUT);
    }

    private static Grant acquire(RedisBackend backend, String name) throws InterruptedException {
        return backend.acquire(ScriptsTest.claim(name), Duration.ZERO).grant().orElseThrow();
    }

    private boolean isHeld(String name) {
        return store.server
                .ask("EXISTS", StoredLayout.of(StoredLayout.PREFIX, name).lock())
                .equals(1L);
    }

    private long runs() {
        return store.server.calls().getOrDefault("evalsha", 0L);
    }

    private Map<String, Callable<?>> operations(RedisBackend backend, Grant grant) {
        Map<String, Callable<?>> operations = new LinkedHashMap<>();
        operations.put("acquire", () -> backend.acquire(ScriptsTest.claim("x"), Duration.ZERO));
        operations.put("wait", () -> backend.acquire(ScriptsTest.claim("y"), Duration.ofMillis(200)));
        operations.put("renew", () -> backend.renew(List.of(grant)));
        operations.put("release", () -> backend.release(grant.claim()));
        operations.put("adopt", () -> backend.adopt(grant, ScriptsTest.claim(grant.name())));
        operations.put("holder", () -> backend.holder("x"));
        return operations;
    }

    /** Asserts that every operation fails in time, with a message that names it. */
    private void assertAllEnd(RedisBackend backend, Grant grant) {
        operations(backend, grant).forEach((name, operation) -> {
            Stopwatch watch = Stopwatch.start();
            Throwable thrown = catchThrowable(operation::call);
            watch.assertWithin(SHORT_TIMEOUT.plusMillis(200));
            assertThat(thrown)
                    .as(name)
                    .isInstanceOf(LockStoreException.class)
                    .hasMessageContaining("redis://127.0.0.1:")
                    .hasMessageContaining(
                            name.equals("holder") ? "read the holder of" : name.equals("wait") ? "acquire" : name);
        });
    }

    /** A refused connection fails a call at once, and is not retried until the call timeout. */
    @Test
    void deadServerFailsCallsPromptly() throws InterruptedException {
        far.close();
        far = store.connect(Duration.ofMinutes(1));
        Grant grant = acquire(far, "a");
        store.server.kill();
        assertAllEnd(far, grant);
        Throwable thrown = catchThrowable(() -> near.acquire(ScriptsTest.claim("b"), Duration.ZERO));
        assertThat(thrown).isInstanceOf(LockStoreException.class);
        // This call needs a new connection, which is refused, so it certainly had no effect.
        thrown = catchThrowable(() -> near.acquire(ScriptsTest.claim("b"), Duration.ZERO));
        assertThat(thrown).hasMessageContaining("refused").hasMessageContaining("check that the server runs");
        assertThat(((LockStoreException) thrown).mayHaveTakenEffect()).isFalse();
        store.server.start();
        assertThat(near.acquire(ScriptsTest.claim("b"), Duration.ZERO).grant()).isPresent();
    }

    /** Each byte arrives within the socket timeout, but the response never completes. */
    @Test
    void tricklingResponseTimesOut() throws Exception {
        try (ServerSocket listener = new ServerSocket(0, 50, InetAddress.getLoopbackAddress())) {
            CompletableFuture<Boolean> trickles = new CompletableFuture<>();
            threads.execute(() -> {
                try {
                    while (true) {
                        Socket socket = listener.accept();
                        threads.execute(() -> serve(socket, trickles));
                    }
                } catch (IOException e) {
                    // The test is over.
                }
            });
            try (RedisBackend slow = RedisStore.connect(listener.getLocalPort(), SHORT_TIMEOUT, Map.of())) {
                trickles.complete(true);
                assertAllEnd(slow, ScriptsTest.claim("a").granted(Duration.ofSeconds(30), 1, System.nanoTime()));
            }
        }
    }

    /** Imitates a healthy server until {@code trickles} completes, and then responds one byte at a time. */
    private static void serve(Socket socket, Future<Boolean> trickles) {
        try (socket) {
            OutputStream out = socket.getOutputStream();
            byte[] request = new byte[1 << 16];
            for (int n; (n = socket.getInputStream().read(request)) >= 0; ) {
                if (!trickles.isDone()) {
                    String text = new String(request, 0, n, StandardCharsets.ISO_8859_1);
                    out.write((text.contains("INFO") ? "$13\r\nrole:master\r\n\r\n" : "+OK\r\n")
                            .getBytes(StandardCharsets.ISO_8859_1));
                    continue;
                }
                out.write("$1000000\r\n".getBytes(StandardCharsets.ISO_8859_1));
                while (true) {
                    out.write('x');
                    TimeUnit.MILLISECONDS.sleep(100);
                }
            }
        } catch (IOException | InterruptedException e) {
            // The client has closed the connection, or the test is over.
        }
    }

    /** The request does not fit into the socket buffers, and a write has no timeout of its own. */
    @Test
    void blockedWriteTimesOut() throws Exception {
        // Connect directly, because the proxy would read the request from the socket.
        near.close();
        near = RedisStore.connect(store.server.port(), SHORT_TIMEOUT, Map.of());
        List<Grant> many = new ArrayList<>();
        for (int i = 0; i < 60_000; i++) {
            many.add(ScriptsTest.claim("a-name-of-some-length-so-that-they-fill-a-buffer-" + i)
                    .granted(Duration.ofSeconds(30), i + 1L, System.nanoTime()));
        }
        store.server.signal("STOP");
        Stopwatch watch = Stopwatch.start();
        assertThatThrownBy(() -> near.renew(many)).isInstanceOf(LockStoreException.class);
        watch.assertWithin(SHORT_TIMEOUT);
    }

    @Test
    void anIdleConnectionThatWasDroppedIsNotUsed() throws Exception {
        RedisBackend idle = store.connect();
        Grant grant = acquire(idle, "a");
        for (int i = 0; i < 3; i++) {
            TimeUnit.MILLISECONDS.sleep(1100);
            store.network.cut();
            assertThat(idle.acquire(ScriptsTest.claim("b-" + i), Duration.ZERO).grant())
                    .isPresent();
        }
        assertThat(idle.renew(List.of(grant)).live()).hasSize(1);
        idle.close();
    }

    // Unknown outcomes

    @Test
    void everyOperationCanBeRetriedAfterALostResponse() throws InterruptedException {
        store.network.loseReplyTo(request -> request.contains("EVAL"));
        Claim claim = ScriptsTest.claim("a");
        LockStoreException thrown = (LockStoreException) catchThrowable(() -> far.acquire(claim, Duration.ZERO));
        assertThat(thrown.mayHaveTakenEffect()).isTrue();
        assertThat(isHeld("a")).isTrue();
        // A retry with the same owner gets the same claim.
        Grant grant = far.acquire(claim, Duration.ZERO).grant().orElseThrow();

        store.network.loseReplyTo(request -> request.contains("EVAL"));
        assertThatThrownBy(() -> far.renew(List.of(grant))).isInstanceOf(LockStoreException.class);
        assertThat(far.renew(List.of(grant)).live()).hasSize(1);

        store.network.loseReplyTo(request -> request.contains("EVAL"));
        Claim heir = ScriptsTest.claim("a");
        assertThatThrownBy(() -> far.adopt(grant, heir)).isInstanceOf(LockStoreException.class);
        Grant adopted = far.adopt(grant, heir).orElseThrow();
        assertThat(adopted.token()).isGreaterThan(grant.token());
        assertThat(far.adopt(grant, heir).orElseThrow().token()).isEqualTo(adopted.token());

        store.network.loseReplyTo(request -> request.contains("EVAL"));
        assertThatThrownBy(() -> far.release(heir)).isInstanceOf(LockStoreException.class);
        assertThat(isHeld("a")).isFalse();
        assertThat(far.release(heir)).isFalse();
    }

    /**
     * The caller gives up and releases, over another connection or from another process, while its acquire is still in
     * flight. The acquire arrives afterwards and takes nothing.
     */
    @Test
    void anAcquireThatComesAfterItsReleaseTakesNothing() throws Exception {
        useShortCallTimeout();
        for (int i = 0; i < 5; i++) {
            String name = "late-" + i;
            acquire(far, "warm-" + i);
            Claim claim = ScriptsTest.claim(name);
            store.network.requests(TcpProxy.Mode.HOLD);
            assertThatThrownBy(() -> far.acquire(claim, Duration.ZERO)).isInstanceOf(LockStoreException.class);
            assertThat(near.release(claim)).isFalse();
            long before = runs();
            store.network.heal();
            await().until(() -> runs() > before);
            assertThat(isHeld(name)).isFalse();
        }
    }

    @Test
    void adoptThatArrivesAfterItsReleaseTakesNothing() throws Exception {
        useShortCallTimeout();
        Grant grant = acquire(far, "a");
        Claim heir = ScriptsTest.claim("a");
        store.network.requests(TcpProxy.Mode.HOLD);
        assertThatThrownBy(() -> far.adopt(grant, heir)).isInstanceOf(LockStoreException.class);
        assertThat(near.release(heir)).isFalse();
        long before = runs();
        store.network.heal();
        await().until(() -> runs() > before);
        assertThat(near.renew(List.of(grant)).live()).hasSize(1);
    }

    /** The thread is interrupted while the response is in flight. */
    @Test
    void anInterruptedAcquireLeavesNothing() throws Exception {
        for (boolean held : List.of(false, true)) {
            String name = "interrupted-" + held;
            Grant other = held ? acquire(near, name) : null;
            store.network.delayReplies(Duration.ofMillis(300));
            CompletableFuture<Throwable> thrown = new CompletableFuture<>();
            Thread thread = new Thread(() -> thrown.complete(
                    catchThrowable(() -> far.acquire(ScriptsTest.claim(name), Duration.ofSeconds(20)))));
            long before = runs();
            thread.start();
            await().pollDelay(Duration.ZERO).pollInterval(Duration.ofMillis(5)).until(() -> runs() > before);
            thread.interrupt();
            assertThat(thrown.get(20, TimeUnit.SECONDS)).isInstanceOf(InterruptedException.class);
            store.network.heal();
            if (other == null) {
                assertThat(isHeld(name)).isFalse();
            } else {
                assertThat(near.release(other.claim())).isTrue();
            }
        }
    }

    @Test
    void interruptedThreadSendsNoAcquire() throws Exception {
        long before = runs();
        Thread.currentThread().interrupt();
        assertThatThrownBy(() -> far.acquire(ScriptsTest.claim("a"), Duration.ZERO))
                .isInstanceOf(InterruptedException.class);
        assertThat(Thread.interrupted()).isFalse();
        assertThat(runs()).isEqualTo(before);
    }

    @Test
    void renewAndReleaseIgnoreInterrupts() throws Exception {
        Grant grant = acquire(far, "a");
        Thread.currentThread().interrupt();
        Renewal renewal = far.renew(List.of(grant));
        assertThat(Thread.interrupted()).isTrue();
        assertThat(renewal.live()).hasSize(1);
        Thread.currentThread().interrupt();
        boolean released = far.release(grant.claim());
        assertThat(Thread.interrupted()).isTrue();
        assertThat(released).isTrue();
    }

    @Test
    void closeEndsCallsThatHang() throws Exception {
        acquire(far, "a");
        store.network.requests(TcpProxy.Mode.DROP);
        List<Future<Attempt>> calls = new ArrayList<>();
        RedisBackend patient = store.connectThroughBlackHole(Duration.ofSeconds(60));
        for (int i = 0; i < 5; i++) {
            int number = i;
            calls.add(threads.submit(() -> patient.acquire(ScriptsTest.claim("c-" + number), Duration.ofSeconds(60))));
        }
        TimeUnit.MILLISECONDS.sleep(300);
        // Requests are still dropped and the call timeout is long, so only the close can end the calls.
        threads.submit(patient::close).get(20, TimeUnit.SECONDS);
        for (Future<Attempt> call : calls) {
            assertThatThrownBy(() -> call.get(20, TimeUnit.SECONDS))
                    .hasRootCauseInstanceOf(Exception.class)
                    .hasCauseInstanceOf(LockStoreException.class);
        }
    }

    // Error replies

    private static LockStoreException refused(Callable<?> operation) {
        Throwable thrown = catchThrowable(operation::call);
        assertThat(thrown).isInstanceOf(LockStoreException.class);
        LockStoreException refused = (LockStoreException) thrown;
        assertThat(refused.mayHaveTakenEffect()).isFalse();
        return refused;
    }

    @Test
    void outOfMemoryIsReported() throws InterruptedException {
        Grant grant = acquire(near, "a");
        store.server.ask("CONFIG", "SET", "maxmemory", "1");
        assertThat(refused(() -> near.acquire(ScriptsTest.claim("b"), Duration.ZERO)))
                .hasMessageContaining("OOM")
                .hasMessageContaining("memory");
        assertThat(isHeld("b")).isFalse();
        assertThat(near.renew(List.of(grant)).live()).hasSize(1);
        // A release that cannot write its released key fails, so that the engine retries it.
        assertThat(refused(() -> near.release(ScriptsTest.claim("b")))).hasMessageContaining("OOM");
        assertThat(near.release(grant.claim())).isTrue();
    }

    /** If the release succeeded, a delayed acquire could take the lock once the server accepts writes again. */
    @Test
    void releaseFailsIfItCannotWriteTheReleasedKey() throws InterruptedException {
        Claim late = ScriptsTest.claim("a");
        store.server.ask("CONFIG", "SET", "min-replicas-to-write", "1");
        assertThatThrownBy(() -> near.release(late))
                .isInstanceOf(LockStoreException.class)
                .hasMessageContaining("NOREPLICAS");
        store.server.ask("CONFIG", "SET", "min-replicas-to-write", "0");
        assertThat(near.release(late)).isFalse();
        assertThatThrownBy(() -> near.acquire(late, Duration.ZERO))
                .isInstanceOf(LockStoreException.class)
                .hasMessageContaining("already released");
    }

    @Test
    void diskFailureIsReported() throws Exception {
        java.nio.file.Path gone = java.nio.file.Files.createTempDirectory("mrd");
        try (RedisServer server = new RedisServer("--save", "3600 1", "--dir", gone.toString());
                RedisBackend backend = RedisStore.connect(server.port(), RedisStore.CALL_TIMEOUT, Map.of())) {
            Grant grant = acquire(backend, "a");
            java.nio.file.Files.delete(gone);
            server.ask("BGSAVE");
            await().until(() ->
                    server.info("persistence").get("rdb_last_bgsave_status").equals("err"));
            assertThat(refused(() -> backend.acquire(ScriptsTest.claim("b"), Duration.ZERO)))
                    .hasMessageContaining("MISCONF")
                    .hasMessageContaining("disk");
            assertThatThrownBy(() -> backend.renew(List.of(grant))).isInstanceOf(LockStoreException.class);
            assertThatThrownBy(() -> backend.release(grant.claim())).isInstanceOf(LockStoreException.class);
            server.ask("CONFIG", "SET", "stop-writes-on-bgsave-error", "no");
            assertThat(backend.renew(List.of(grant)).live()).hasSize(1);
            assertThat(backend.release(grant.claim())).isTrue();
        }
    }

    @Test
    void demotedMasterIsReported() throws InterruptedException {
        Grant grant = acquire(near, "a");
        store.server.ask("REPLICAOF", "127.0.0.1", "1");
        assertThat(refused(() -> near.acquire(ScriptsTest.claim("b"), Duration.ZERO)))
                .hasMessageContaining("READONLY")
                .hasMessageContaining("redis+sentinel://");
        assertThatThrownBy(() -> near.renew(List.of(grant))).isInstanceOf(LockStoreException.class);
        store.server.ask("REPLICAOF", "NO", "ONE");
        assertThat(near.renew(List.of(grant)).live()).hasSize(1);
    }
}
