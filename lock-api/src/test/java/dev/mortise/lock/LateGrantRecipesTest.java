package dev.mortise.lock;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.time.Duration;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** A recipe goes on after a grant that has expired on arrival. If it cannot, it throws, and does not report "held". */
@ExtendWith(QuietLog.class)
class LateGrantRecipesTest {
    private static final Duration HOUR = Duration.ofHours(1);
    private static final Duration LEASE = Duration.ofSeconds(2);

    private final VirtualTime time = new VirtualTime();
    private final AtomicInteger lateGrants = new AtomicInteger();

    /** Each late grant takes a little longer than the lease. */
    private LockClient client(int outageLimitSeconds) {
        return LockClient.builder(ChangedBackend.of(new InMemoryBackend(time), "acquire", attempt -> {
                    if (lateGrants.getAndDecrement() > 0) {
                        time.advance(LEASE.plusMillis(100));
                    }
                    return attempt;
                }))
                .time(time)
                .outageLimit(Duration.ofSeconds(outageLimitSeconds))
                .build();
    }

    @ParameterizedTest
    @ValueSource(ints = {0, 2, 60})
    void aRecipeWithPatienceOutlastsLateGrantsWhateverTheOutageLimit(int outageLimitSeconds) throws Exception {
        try (LockClient locks = client(outageLimitSeconds)) {
            lateGrants.set(3);
            assertThat(locks.once("event", HOUR).withLease(LEASE).run(HOUR, _ -> {}))
                    .isEqualTo(Outcome.RAN);
            lateGrants.set(3);
            try (Lease permit = locks.permits("export", 1).withLease(LEASE).acquire()) {
                assertThat(permit.isHeld()).isTrue();
            }
        }
    }

    @Test
    void aRecipeWithoutPatienceTriesAgainWithinACallTimeout() throws Exception {
        try (LockClient locks = client(60)) {
            lateGrants.set(1);
            assertThat(locks.once("event", HOUR).withLease(LEASE).run(_ -> {})).isEqualTo(Outcome.RAN);
            lateGrants.set(2);
            assertThatThrownBy(() -> locks.once("other", HOUR).withLease(LEASE).run(_ -> {}))
                    .hasMessageContaining("had already ended");
        }
    }

    @Test
    void aSemaphoreTriesItsOtherPermits() throws Exception {
        try (LockClient locks = client(60)) {
            lateGrants.set(1);
            assertThat(locks.permits("export", 2).withLease(LEASE).tryAcquire()).isPresent();
            lateGrants.set(2);
            assertThatThrownBy(locks.permits("import", 2).withLease(LEASE)::tryAcquire)
                    .hasMessageContaining("had already ended");
        }
    }
}
