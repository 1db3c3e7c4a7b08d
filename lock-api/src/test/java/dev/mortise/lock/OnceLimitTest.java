package dev.mortise.lock;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.mortise.lock.spi.LockBackend;
import java.lang.reflect.Proxy;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** {@link Once#holdAtMost}, with limits below, at and above the lease of 30 s. */
@ExtendWith(QuietLog.class)
class OnceLimitTest {
    private static final Duration MEMORY = Duration.ofHours(1);
    private static final Duration MOMENT = Duration.ofMillis(1);

    private final VirtualTime time = new VirtualTime();
    private final InMemoryBackend store = new InMemoryBackend(time);

    @AutoClose
    private final LockClient client =
            LockClient.builder(withSlowRecords()).time(time).build();

    @AutoClose
    private final LockClient other = LockClient.builder(store).time(time).build();

    private LockBackend withSlowRecords() {
        return (LockBackend) Proxy.newProxyInstance(
                getClass().getClassLoader(), new Class<?>[] {LockBackend.class}, (proxy, method, arguments) -> {
                    if (method.getName().equals("adopt")) {
                        time.advance(Duration.ofSeconds(2));
                    }
                    return method.invoke(store, arguments);
                });
    }

    private Outcome redeliver() throws InterruptedException {
        return other.once("event", MEMORY).run(lease -> {});
    }

    @ParameterizedTest
    @ValueSource(ints = {2, 30, 40, 300})
    void aHungBodyLosesItsLeaseAtTheLimitAndTheRedeliveryRuns(int seconds) throws Exception {
        Duration limit = Duration.ofSeconds(seconds);
        List<Outcome> outcomes = new ArrayList<>();
        List<Loss> losses = new ArrayList<>();

        assertThatThrownBy(() -> client.once("event", MEMORY).holdAtMost(limit).run(lease -> {
                    lease.onLoss(losses::add);
                    time.advance(limit.minus(MOMENT));
                    outcomes.add(redeliver());
                    time.advance(MOMENT.multipliedBy(2));
                    outcomes.add(redeliver());
                }))
                .isInstanceOf(LeaseLostException.class)
                .hasMessageContaining("limit of its hold");

        assertThat(outcomes).containsExactly(Outcome.BUSY, Outcome.RAN);
        assertThat(losses).hasSize(1);
        assertThat(redeliver()).isEqualTo(Outcome.ALREADY_DONE);
    }

    @Test
    void aBodyThatOverranIsNotRemembered() throws Exception {
        Once once =
                client.once("event", MEMORY).holdAtMost(Duration.ofSeconds(2)).withLease(Duration.ofMinutes(1));
        assertThatThrownBy(() -> once.run(lease -> time.advance(Duration.ofSeconds(3))))
                .isInstanceOf(LeaseLostException.class);
        assertThat(redeliver()).isEqualTo(Outcome.RAN);
    }

    @ParameterizedTest
    @ValueSource(ints = {2, 30, 40, 300})
    void aSuccessJustBeforeTheLimitIsRecordedAfterItAndRememberedInFull(int seconds) throws Exception {
        Duration limit = Duration.ofSeconds(seconds);

        assertThat(client.once("event", MEMORY).holdAtMost(limit).run(lease -> {
                    time.advance(limit.minus(MOMENT));
                    assertThat(lease.remaining()).isEqualTo(MOMENT);
                }))
                .isEqualTo(Outcome.RAN);

        time.advance(MEMORY.minusSeconds(5));
        assertThat(redeliver()).isEqualTo(Outcome.ALREADY_DONE);
    }

    @Test
    void aLimitMustBePositive() {
        assertThatThrownBy(() -> client.once("event", MEMORY).holdAtMost(Duration.ZERO))
                .isInstanceOf(IllegalArgumentException.class)
                .hasMessageContaining("positive");
    }
}
