package dev.mortise.lock;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.time.Duration;
import java.util.Optional;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** A caller that only asks whether it got a lease, and so keeps no reference to it while it works. */
@ExtendWith(QuietLog.class)
class DroppedLeaseTest {
    private static final String WARNING = "dropped without being released";
    private static final Duration LEASE = Duration.ofSeconds(30);

    enum Kind {
        LOCK,
        PERMIT,
        READ;

        Optional<Lease> acquire(LockClient client) throws InterruptedException {
            return switch (this) {
                case LOCK -> client.lock("n").tryAcquire();
                case PERMIT -> client.permits("n", 1).tryAcquire();
                case READ -> client.shared("n").tryAcquireRead(Duration.ZERO);
            };
        }

        Optional<Lease> contend(LockClient rival) throws InterruptedException {
            return this == READ ? rival.shared("n").tryAcquireWrite(Duration.ZERO) : acquire(rival);
        }
    }

    private final VirtualTime time = new VirtualTime();
    private final InMemoryBackend store = new InMemoryBackend(time);

    @AutoClose
    private final LogLines log = new LogLines();

    @AutoClose
    private final LockClient client =
            LockClient.builder(store).time(time).lease(LEASE).build();

    @AutoClose
    private final LockClient rival = LockClient.builder(store).time(time).build();

    @ParameterizedTest
    @EnumSource
    void itStaysHeldUntilTheClientClosesAndOneWarningNamesThePlace(Kind kind) throws Exception {
        assertThat(dropsItsLease(kind)).isTrue();
        await().pollInSameThread().until(() -> {
            System.gc();
            time.advance(LEASE);
            return !log.records(WARNING).isEmpty();
        });
        time.advance(LEASE.multipliedBy(10));

        assertThat(kind.contend(rival)).isEmpty();
        assertThat(log.records(WARNING))
                .singleElement()
                .satisfies(warning -> assertThat(warning.getThrown().getStackTrace())
                        .anyMatch(frame -> frame.getMethodName().equals("dropsItsLease")));

        client.close();
        assertThat(kind.contend(rival)).isPresent();
    }

    private boolean dropsItsLease(Kind kind) throws InterruptedException {
        return kind.acquire(client).isPresent();
    }
}
