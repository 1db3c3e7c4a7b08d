package dev.mortise.lock.internal.engine;

import static java.time.Duration.ofMillis;
import static java.time.Duration.ofMinutes;
import static java.time.Duration.ofSeconds;
import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.InMemoryBackend;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.QuietLog;
import dev.mortise.lock.TestAccess;
import dev.mortise.lock.VirtualTime;
import dev.mortise.lock.spi.Attempt;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.Guarantees;
import dev.mortise.lock.spi.Holder;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.Renewal;
import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** What a wait of 50 ms reports, and when, if it gets no response of its own. The call timeout is 3 s, and a round trip 10 ms. */
@ExtendWith(QuietLog.class)
class VerdictsTest {
    /** The wait at the head of the name's queue, and what the store does with its request. */
    enum Head {
        NONE,
        GRANTED,
        REFUSED,
        FAILS,
        /** The request waits in the store. */
        WAITS,
        /** The same, for over a call timeout before the call begins. */
        HAS_WAITED,
        /** The request gets no response, although its patience is 20 ms. */
        HANGS,
        CANCELLED_AT_55,
        CANCELLED_AT_500,
        GRANTED_AT_500,
        REFUSED_AT_500,
        FAILS_AT_500,
        DENIED_AT_500
    }

    /** The response to a read of the holder. With {@code NOT_SENT}, the outage limit is zero. */
    enum Read {
        HOLDER,
        NOBODY,
        SILENT,
        NOT_SENT
    }

    private final VirtualTime time = new VirtualTime();

    @AutoClose("stop")
    private final Actors actors = new Actors(time);

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            # head           | throttle is full | read | report | after ms
            GRANTED          | false | SILENT   | held             |   50
            FAILS            | false | HOLDER   | store is down    |   50
            REFUSED          | false | NOBODY   | held             |   60
            REFUSED          | false | SILENT   | no response      | 3050
            HAS_WAITED       | false | NOBODY   | held             |   60
            HAS_WAITED       | false | SILENT   | no response      | 3050
            WAITS            | false | HOLDER   | held             |   60
            WAITS            | false | NOBODY   | held             | 3050
            WAITS            | false | SILENT   | no response      | 3050
            WAITS            | false | NOT_SENT | held             |   50
            HANGS            | false | NOBODY   | timed out behind | 3050
            GRANTED_AT_500   | false | NOBODY   | held             |  500
            REFUSED_AT_500   | false | SILENT   | held             |  500
            FAILS_AT_500     | false | NOBODY   | store is down    |  500
            DENIED_AT_500    | false | NOBODY   | timed out behind |  500
            CANCELLED_AT_55  | false | NOBODY   | held             |   60
            CANCELLED_AT_55  | false | SILENT   | no response      | 3050
            CANCELLED_AT_500 | false | NOBODY   | held             |  500
            CANCELLED_AT_55  | true  | NOBODY   | timed out behind |   60
            CANCELLED_AT_500 | true  | NOBODY   | timed out behind |  500
            WAITS            | true  | HOLDER   | held             |   60
            WAITS            | true  | NOBODY   | timed out behind | 3050
            WAITS            | true  | NOT_SENT | timed out behind | 3050
            REFUSED          | true  | SILENT   | held             |   50
            NONE             | true  | HOLDER   | timed out behind | 3050
            """)
    void heldNeedsEvidence(Head head, boolean throttled, Read read, String report, long afterMillis) {
        LockClient locks = connect(head, read);
        // A head can be refused only before the throttle fills.
        if (throttled && head != Head.REFUSED) {
            fillThrottle(locks);
        }
        startHead(locks, head);
        if (throttled && head == Head.REFUSED) {
            fillThrottle(locks);
        }

        CompletableFuture<String> reported = locks.lock("a")
                .tryAcquireAsync(ofMillis(50))
                .handle((lease, failure) -> failure != null
                        ? failure.getMessage()
                        : lease.map(any -> "granted").orElse("held"));
        actors.advance(afterMillis - 1);
        assertThat(reported).isNotDone();
        actors.advance(1);
        assertThat(reported.getNow("pending")).contains(report);
    }

    private void startHead(LockClient locks, Head head) {
        if (head == Head.NONE) {
            return;
        }
        CompletableFuture<?> wait = locks.lock("a").tryAcquireAsync(ofMillis(head == Head.HANGS ? 20 : 60_000));
        // The timer also keeps a granted lease reachable.
        long cancelMillis = switch (head) {
            case CANCELLED_AT_55 -> 55;
            case CANCELLED_AT_500 -> 500;
            default -> 60_000;
        };
        time.schedule(ofMillis(cancelMillis), () -> wait.cancel(true));
        actors.advance(head == Head.HAS_WAITED ? 3_000 : 0);
    }

    private static void fillThrottle(LockClient locks) {
        for (int i = 0; i <= Throttle.BLOCKING_SLOTS + Throttle.BRIEF_SLOTS; i++) {
            CompletableFuture<?> unused = locks.lock("other-" + i).tryAcquireAsync(ofMinutes(1));
        }
    }

    private LockClient connect(Head head, Read read) {
        actors.workersMayBlock = true;
        LockClient.Builder builder = LockClient.builder(new Backend(head, read))
                .time(time)
                .outageLimit(read == Read.NOT_SENT ? Duration.ZERO : ofMinutes(1));
        return TestAccess.workers(builder, actors).build();
    }

    private final class Backend implements LockBackend {
        private final Head head;
        private final Read read;

        Backend(Head head, Read read) {
            this.head = head;
            this.read = read;
        }

        @Override
        public Attempt acquire(Claim claim, Duration patience) throws InterruptedException {
            Head script = claim.name().equals("a") ? head : Head.HANGS;
            actors.sleep(
                    switch (script) {
                        case GRANTED, REFUSED, FAILS -> 0;
                        case GRANTED_AT_500, REFUSED_AT_500, FAILS_AT_500, DENIED_AT_500 -> 500;
                        default -> 60_000;
                    });
            return switch (script) {
                case GRANTED, GRANTED_AT_500 -> Attempt.granted(claim.granted(claim.lease(), 1, time.nanoTime()));
                case FAILS, FAILS_AT_500 ->
                    throw LockStoreException.transientFailure("test", "store is down", "retry", false, null);
                case DENIED_AT_500 ->
                    throw LockStoreException.permanentFailure("test", "no right", "grant it", false, null);
                default -> Attempt.held(ofSeconds(10));
            };
        }

        @Override
        public Optional<Holder> holder(String name) {
            actors.here().awaitUninterruptibly(actors.after(read == Read.SILENT ? 60_000 : 10));
            return Optional.of(Holder.of("rival", 1, ofSeconds(9), ofSeconds(9)))
                    .filter(rival -> read == Read.HOLDER);
        }

        @Override
        public Guarantees guarantees() {
            return new InMemoryBackend(time).guarantees();
        }

        @Override
        public Renewal renew(Collection<Grant> grants) {
            return Renewal.of(List.of(), List.of());
        }

        @Override
        public boolean release(Claim claim) {
            return false;
        }

        @Override
        public void close() {}
    }
}
