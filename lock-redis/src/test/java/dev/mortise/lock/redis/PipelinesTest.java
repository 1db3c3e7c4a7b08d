package dev.mortise.lock.redis;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.FutureTask;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Calls that arrive while the server is paused share pipelines, and each keeps its own outcome. */
@Thorough
@Timeout(120)
class PipelinesTest {
    private final RedisStore store = new RedisStore();
    private final RedisBackend client = store.connect(Duration.ofMinutes(1));
    private final List<Claim> claims =
            IntStream.range(0, 60).mapToObj(i -> ScriptsTest.claim("n" + i)).toList();
    private final List<Thread> threads = new ArrayList<>();

    @AfterEach
    void stop() {
        store.server.signal("CONT");
        client.close();
        store.close();
    }

    private Optional<Grant> acquire(Claim claim) throws InterruptedException {
        return client.acquire(claim, Duration.ZERO).grant();
    }

    private List<FutureTask<Optional<Grant>>> acquireAllWhilePaused() {
        store.server.signal("STOP");
        List<FutureTask<Optional<Grant>>> calls = new ArrayList<>();
        for (Claim claim : claims) {
            FutureTask<Optional<Grant>> call = new FutureTask<>(() -> acquire(claim));
            calls.add(call);
            Thread thread = new Thread(call);
            threads.add(thread);
            thread.start();
        }
        // A call that runs alone reads from its socket.
        await().until(() -> threads.stream()
                        .filter(thread -> thread.getState() == Thread.State.TIMED_WAITING)
                        .count()
                >= claims.size() - 1);
        return calls;
    }

    @Test
    void aHeldNameADamagedKeyAndAnInterruptAffectOnlyTheirOwnCalls() throws Exception {
        assertThat(acquire(ScriptsTest.claim("n50"))).isPresent();
        store.server.ask("LPUSH", StoredLayout.of(StoredLayout.PREFIX, "n51").lock(), "foreign");
        List<FutureTask<Optional<Grant>>> calls = acquireAllWhilePaused();
        threads.get(52).interrupt();
        store.server.signal("CONT");

        assertThat(calls.get(50).get()).isEmpty();
        assertThatThrownBy(calls.get(51)::get).hasCauseInstanceOf(LockStoreException.class);
        assertThatThrownBy(calls.get(52)::get).hasCauseInstanceOf(InterruptedException.class);
        assertThat(client.holder("n52")).isEmpty();
        for (int i = 0; i < claims.size(); i++) {
            if (i < 50 || i > 52) {
                Grant grant = calls.get(i).get().orElseThrow();
                assertThat(client.holder("n" + i).orElseThrow().token()).isEqualTo(grant.token());
            }
        }
        assertThat(Long.parseLong(store.server.info("clients").get("connected_clients")))
                .isLessThan(10);
    }

    @Test
    void aServerThatLacksTheScriptGrantsEveryCall() throws Exception {
        store.server.ask("SCRIPT", "FLUSH");
        List<FutureTask<Optional<Grant>>> calls = acquireAllWhilePaused();
        store.server.signal("CONT");

        for (FutureTask<Optional<Grant>> call : calls) {
            assertThat(call.get()).isPresent();
        }
    }
}
