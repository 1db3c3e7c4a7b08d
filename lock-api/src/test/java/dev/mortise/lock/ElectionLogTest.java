package dev.mortise.lock;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Semaphore;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;

/** What the log and the listeners learn about a leader's terms, with real threads. */
@ExtendWith(QuietLog.class)
class ElectionLogTest {
    private final List<Boolean> leading = new CopyOnWriteArrayList<>();
    private final LogLines log = new LogLines();
    private final LockClient client = LockClient.builder(new InMemoryBackend())
            .callTimeout(Duration.ofMillis(200))
            .listener(new LockListener() {
                @Override
                public void onEvent(LockEvent event) {}

                @Override
                public void onLeadership(String name, boolean leads) {
                    leading.add(leads);
                }
            })
            .build();

    @AfterEach
    void close() {
        client.close();
        log.close();
    }

    @Test
    void aTermIsReportedAtItsStartAndAtItsEnd() {
        Semaphore done = new Semaphore(0);
        try (Election election = client.lock("terms").elect(lease -> done.acquire())) {
            await().until(() -> leading.equals(List.of(false, true)));
            long token = election.lease().orElseThrow().token();
            done.release();

            await().until(() -> leading.size() > 2);
            assertThat(leading).startsWith(false, true, false);
            await().untilAsserted(() -> assertThat(log.containing("token " + token + " in the election of 'terms'"))
                    .satisfiesExactly(
                            start -> assertThat(start).startsWith("INFO").endsWith("has started"),
                            end -> assertThat(end).startsWith("INFO").contains("has ended after")));
        }
    }

    @Test
    void aLeaderThatIgnoresItsInterruptIsLoggedWithItsStack() {
        Semaphore entered = new Semaphore(0);
        Semaphore done = new Semaphore(0);
        try (Election election = client.lock("stuck").elect(lease -> {
            entered.release();
            done.acquireUninterruptibly();
        })) {
            entered.acquireUninterruptibly();
            await().until(() -> election.lease().isPresent());
            election.resign();
            election.resign();

            await().until(() -> leading.equals(List.of(false, true, false)));
            await().until(() -> !log.records("no candidate leads").isEmpty());
            assertThat(log.records("no candidate leads"))
                    .singleElement()
                    .satisfies(line -> assertThat(line.getThrown()).hasStackTraceContaining("acquireUninterruptibly"));
            done.release(100);
        }
    }
}
