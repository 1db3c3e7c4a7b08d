package dev.mortise.lock.internal.call;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.ChangedBackend;
import dev.mortise.lock.InMemoryBackend;
import dev.mortise.lock.Lease;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.Outcome;
import java.time.Duration;
import java.util.Map;
import org.junit.jupiter.api.Test;

class OverviewTest {
    private static final Duration DAY = Duration.ofDays(1);

    @Test
    void heldLocksComeFirstOrAreReportedAsMissing() throws Exception {
        boolean[] timesOut = {false};
        try (LockClient client = LockClient.builder(ChangedBackend.of(new InMemoryBackend(), "holders", found -> {
                            if (timesOut[0] && ((Map<?, ?>) found).size() > 4) {
                                throw LockStoreException.transientFailure("memory", "timeout", "retry", false, null);
                            }
                            return found;
                        }))
                        .build();
                Lease held = client.lock("z").acquire()) {
            for (int i = 0; i < 50; i++) {
                assertThat(client.once("event" + i, DAY).run(lease -> {})).isEqualTo(Outcome.RAN);
            }
            assertThat(client.lock("seat").tryReserve(DAY)).isPresent();
            Overview overview = Overview.of(most -> client.holders("", most), 3);
            assertThat(overview.locks()).extracting(Map.Entry::getKey).containsExactly("z", "seat", "event0#once");
            assertThat(overview.truncated()).isTrue();
            assertThat(overview.mayOmitHeld()).isFalse();
            timesOut[0] = true;
            assertThat(Overview.of(most -> client.holders("", most), 3).mayOmitHeld())
                    .isTrue();
        }
    }
}
