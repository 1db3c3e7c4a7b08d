package dev.mortise.lock.tck.internal.rules.faults;

import dev.mortise.lock.internal.call.RetryLoop;
import dev.mortise.lock.spi.Attempt;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.Guarantees;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.Renewal;
import dev.mortise.lock.tck.Store;
import dev.mortise.lock.tck.internal.model.Delays;
import dev.mortise.lock.tck.internal.model.Event;
import dev.mortise.lock.tck.internal.model.Event.Op;
import dev.mortise.lock.tck.internal.model.Event.Outcome;
import dev.mortise.lock.tck.internal.model.History.Finding;
import dev.mortise.lock.tck.internal.model.Resource;
import dev.mortise.lock.tck.internal.model.Rule;
import dev.mortise.lock.tck.internal.run.Recorder;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * The clients of one {@link FaultRun} and their recorded calls. A failed call is recorded and does not throw. Lock names are
 * given without the run's prefix.
 */
final class FaultClients {
    final Recorder recorder = new Recorder();
    final ConcurrentLinkedQueue<ClaimAttempt> tries = new ConcurrentLinkedQueue<>();
    final String prefix;
    final Duration shortLease;
    final Duration longLease;
    private final Store store;
    private final Delays delays;
    private final Map<String, Resource> resources = new HashMap<>();
    private final Set<Recorder.Client> unresponsive = new HashSet<>();
    private final List<LockBackend> open = new ArrayList<>();

    /** An attempt by one of the clients. */
    static final class ClaimAttempt {
        final Recorder.Client client;
        final Claim claim;
        volatile @Nullable Grant grant;
        volatile boolean unanswered;
        volatile boolean acknowledged;
        volatile long released;
        volatile boolean abandoned;

        ClaimAttempt(Recorder.Client client, Claim claim) {
            this.client = client;
            this.claim = claim;
        }
    }

    FaultClients(Store store, Guarantees guarantees, Delays delays, String prefix) {
        this.store = store;
        this.delays = delays;
        this.prefix = prefix;
        this.shortLease = delays.shortLease(guarantees, 1);
        this.longLease = delays.longLease(guarantees);
    }

    private Recorder.Client connect(int number) {
        LockBackend client = store.connect(delays.shortLease().multipliedBy(4));
        synchronized (open) {
            open.add(client);
        }
        return recorder.of(client, number);
    }

    Recorder.@Nullable Client tryConnect() {
        try {
            return connect(6);
        } catch (RuntimeException e) {
            return null; // The store is unreachable during the fault.
        }
    }

    /** Connects to a healthy store, with retries because a busy machine can cause timeouts. */
    Recorder.Client connectWithRetries(int number) throws InterruptedException {
        long until = System.nanoTime() + delays.longest().toNanos();
        return RetryLoop.on(RuntimeException.class, (e, attempts) -> System.nanoTime() - until <= 0)
                .callInterruptibly(Duration.ofMillis(50), () -> connect(number));
    }

    Recorder.@Nullable Client connectAfterFault() throws InterruptedException {
        try {
            return connectWithRetries(7);
        } catch (RuntimeException e) {
            broken(
                    Rule.R6_4,
                    "no new client could connect within " + delays.longest() + " after the fault ended: " + e);
            return null;
        }
    }

    void broken(Rule rule, String what) {
        recorder.history.broken(new Finding(rule, what));
    }

    void broken(Rule rule, String name, String what) {
        recorder.history.broken(new Finding(rule, what, prefix + name));
    }

    Claim claim(String name, Duration lease) {
        return Claim.of(prefix + name, "tck~" + UUID.randomUUID(), lease);
    }

    ClaimAttempt acquire(Recorder.Client client, String name, Duration lease) throws InterruptedException {
        return acquire(client, name, lease, Duration.ZERO);
    }

    ClaimAttempt acquire(Recorder.Client client, String name, Duration lease, Duration patience)
            throws InterruptedException {
        return acquire(new ClaimAttempt(client, claim(name, lease)), patience);
    }

    /** Acquires a claim that is never renewed or released. */
    ClaimAttempt abandon(Recorder.Client client, String name) throws InterruptedException {
        ClaimAttempt made = new ClaimAttempt(client, claim(name, shortLease));
        made.abandoned = true;
        return acquire(made, Duration.ZERO);
    }

    ClaimAttempt acquire(ClaimAttempt made, Duration patience) throws InterruptedException {
        tries.add(made);
        try {
            Attempt attempt = made.client.acquire(made.claim, patience);
            made.grant = attempt.grant().orElse(null);
            made.acknowledged = attempt.grant().isEmpty();
            made.released = System.nanoTime();
        } catch (RuntimeException e) {
            made.unanswered = true;
        } catch (InterruptedException e) {
            made.unanswered = true;
            throw e;
        }
        return made;
    }

    void renew(Recorder.Client client, ClaimAttempt target) {
        Grant grant = target.grant;
        if (grant == null) {
            return;
        }
        try {
            Renewal renewal = client.renew(List.of(grant));
            if (!renewal.live().isEmpty()) {
                target.grant = renewal.live().get(0);
            }
        } catch (RuntimeException e) {
            // The recorder has added the failure to the history.
        }
    }

    boolean release(ClaimAttempt target) {
        try {
            long asked = System.nanoTime();
            target.client.release(target.claim);
            target.released = asked;
            target.acknowledged = true;
            return true;
        } catch (RuntimeException e) {
            return false;
        }
    }

    void adopt(Recorder.Client client, ClaimAttempt former) {
        Grant held = former.grant;
        if (held == null) {
            return;
        }
        ClaimAttempt heir = new ClaimAttempt(client, claim(former.claim.name().substring(prefix.length()), longLease));
        tries.add(heir);
        try {
            heir.grant = client.adopt(held, heir.claim).orElse(null);
        } catch (RuntimeException e) {
            heir.unanswered = true;
        }
    }

    void write(ClaimAttempt target) {
        access(target, Op.READ);
        access(target, Op.WRITE);
    }

    /**
     * Accesses the resource with the attempt's token, even if its grant has ended, which is the case that tokens exist
     * for.
     */
    void access(ClaimAttempt target, Op op) {
        Grant grant = target.grant;
        if (grant == null) {
            return;
        }
        synchronized (resources) {
            Resource resource = resources.computeIfAbsent(target.claim.name(), n -> new Resource());
            long now = System.nanoTime();
            Event asked = Event.of(
                            target.client.number,
                            recorder.number(target.claim),
                            target.claim.name(),
                            op,
                            Outcome.REFUSED,
                            now,
                            now)
                    .granted(grant.token(), 0, 0);
            Event event = op == Op.READ ? resource.read(asked) : resource.write(asked);
            if (event != null) {
                recorder.history.add(event);
            }
        }
    }

    void releaseUntilAcknowledged(ClaimAttempt target) throws InterruptedException {
        if (unresponsive.contains(target.client)) {
            return; // This client has already been reported as unresponsive.
        }
        long until = System.nanoTime() + delays.longest().toNanos();
        while (!release(target)) {
            if (System.nanoTime() > until) {
                broken(
                        Rule.R6_4,
                        "client " + target.client.number
                                + ", which connected before the fault, got no response to a release within "
                                + delays.longest() + " after the fault ended");
                unresponsive.add(target.client);
                return;
            }
            TimeUnit.MILLISECONDS.sleep(20);
        }
    }

    /** Closes all clients. */
    void close() {
        synchronized (open) {
            open.forEach(LockBackend::close);
        }
    }
}
