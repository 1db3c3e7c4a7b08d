package dev.mortise.lock.internal.engine;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.ChangedBackend;
import dev.mortise.lock.FlakyBackend;
import dev.mortise.lock.InMemoryBackend;
import dev.mortise.lock.Lease;
import dev.mortise.lock.LeaseLostException;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.LogLines;
import dev.mortise.lock.QuietLog;
import dev.mortise.lock.TimeSource;
import dev.mortise.lock.VirtualTime;
import dev.mortise.lock.spi.LockBackend;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;

/** What the log and the exception say about a lease that is lost. */
@ExtendWith(QuietLog.class)
class LeaseLogTest {
    private final VirtualTime time = new VirtualTime();
    private final FlakyBackend store = new FlakyBackend(new InMemoryBackend(time));
    private final LockClient client = LockClient.builder(store).time(time).build();
    private final LogLines log = new LogLines();

    @AfterEach
    void close() {
        log.close();
    }

    @Test
    void anOutageIsLoggedOnceWhenRenewalsFailAndOnceAtTheLoss() throws Exception {
        Lease lease = client.lock("in\nvoice").acquire();
        LockStoreException down = store.goDown();
        time.advance(Duration.ofMinutes(1));

        String[] facts = {"WARNING", "'in\\u000avoice'", "token " + lease.token(), store.toString(), down.getMessage()};
        assertThat(log.containing("could not be renewed"))
                .singleElement()
                .asString()
                .contains(facts)
                .contains("held for 10.0 s");
        assertThat(log.containing("lost after"))
                .singleElement()
                .asString()
                .contains(facts)
                .contains("after 29.6 s");
        assertThatThrownBy(lease::ensureHeld)
                .isInstanceOf(LeaseLostException.class)
                .cause()
                .isSameAs(down);
    }

    @Test
    void aFailureBeforeAConfirmedRenewalIsNotTheCauseOfALaterLoss() throws Exception {
        Lease lease = client.lock("a").acquire();
        store.goDown();
        time.advance(Duration.ofSeconds(12));
        store.failure = null;
        time.advance(Duration.ofSeconds(12));
        store.memory.evict("a");
        time.advance(Duration.ofSeconds(12));

        assertThatThrownBy(lease::ensureHeld).hasNoCause();
        assertThat(log.containing("lost after")).singleElement().asString().contains("the lock was broken, or");
    }

    @Test
    void aRenewalThatIsOnlySlowNamesTheStoreFirst() throws Exception {
        LockBackend slow = ChangedBackend.of(store, "renew", renewal -> {
            time.advance(Duration.ofSeconds(25));
            return renewal;
        });
        Lease lease = LockClient.builder(slow).time(time).build().lock("a").acquire();
        time.advance(Duration.ofMinutes(1));

        assertThat(lease.isHeld()).isFalse();
        assertThat(log.containing("lost after"))
                .singleElement()
                .asString()
                .contains("a renewal had no response yet, so the store or the network was slow")
                .doesNotContain("probably paused");
    }

    @Test
    void aLeaseThatExpiresBeforeAnyRenewalIsSentBlamesAPause() throws Exception {
        AtomicLong pausedNanos = new AtomicLong();
        TimeSource pausing = new TimeSource() {
            @Override
            public long nanoTime() {
                return time.nanoTime() + pausedNanos.get();
            }

            @Override
            public void schedule(Duration delay, Runnable task) {
                time.schedule(delay, task);
            }
        };
        Lease lease = LockClient.builder(store).time(pausing).build().lock("a").acquire();
        pausedNanos.set(Duration.ofMinutes(1).toNanos());

        assertThat(lease.isHeld()).isFalse();
        time.advance(Duration.ZERO);
        await().untilAsserted(() -> assertThat(log.containing("lost after"))
                .singleElement()
                .asString()
                .endsWith("no renewal failed, so this process was probably paused"));
    }

    @Test
    void aLossThatOnlyTheReleaseFindsIsLogged() throws Exception {
        Lease lease = client.lock("a").acquire();
        store.memory.evict("a");
        lease.close();
        time.advance(Duration.ZERO);

        assertThat(log.containing("was ended by the store")).hasSize(1);
    }

    @Test
    void aHoldThatReachesItsLimitDoesNotBlameTheStore() throws Exception {
        Lease lease = client.lock("a").holdAtMost(Duration.ofSeconds(45)).acquire();
        time.advance(Duration.ofMinutes(1));

        assertThatThrownBy(lease::ensureHeld).hasMessageEndingWith("reached the limit of its hold");
        assertThat(log.containing("lost after")).singleElement().asString().endsWith("reached the limit of its hold");
    }

    @Test
    void thousandsOfLossesAreCountedButNotListed() throws Exception {
        List<Lease> leases = acquire(5000);
        store.goDown();
        time.advance(Duration.ofMinutes(1));

        assertThat(leases).noneMatch(Lease::isHeld);
        assertThat(log.containing("could not be renewed"))
                .hasSize(11)
                .last()
                .asString()
                .contains("4990 more leases");
        assertThat(log.containing("lost after"))
                .hasSize(11)
                .last()
                .asString()
                .contains("4990 more leases", "were lost");
    }

    @Test
    void closingReportsTheOmittedLosses() throws Exception {
        List<Lease> leases = acquire(15);
        leases.forEach(lease -> store.memory.evict(lease.name()));
        time.advance(Duration.ofSeconds(11));
        client.close();
        time.advance(Duration.ZERO);

        assertThat(log.containing("5 more leases")).hasSize(1);
    }

    private List<Lease> acquire(int count) throws InterruptedException {
        List<Lease> leases = new ArrayList<>();
        for (int i = 0; i < count; i++) {
            leases.add(client.lock("n" + i).acquire());
        }
        return leases;
    }
}
