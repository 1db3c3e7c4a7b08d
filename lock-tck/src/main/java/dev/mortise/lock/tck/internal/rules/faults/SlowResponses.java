package dev.mortise.lock.tck.internal.rules.faults;

import dev.mortise.lock.internal.concurrent.Deadline;
import dev.mortise.lock.internal.concurrent.Threads;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.tck.ProxiedStore;
import dev.mortise.lock.tck.internal.model.Durations;
import dev.mortise.lock.tck.internal.model.LagMeter;
import dev.mortise.lock.tck.internal.run.Trial;
import dev.mortise.lock.tck.internal.run.Trials;
import java.time.Duration;
import java.util.EnumMap;
import java.util.EnumSet;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/**
 * The part of rule 6.5 that finds a backend which gives each request of a call the whole call timeout. Each response
 * takes 80 % of the timeout, so a correct call with two requests fails, and such a backend's call succeeds late.
 *
 * <p>It needs a {@link ProxiedStore}, because any other store may ignore the call timeout that the TCK asks for. A slow
 * machine can hide the bug. It accuses no backend, because only a call that succeeds late in every round counts, and
 * the limit grows with the machine's lag.
 */
final class SlowResponses {
    private static final int ROUNDS = 3;

    private enum Call {
        ACQUIRE("an acquire with zero patience"),
        RENEW("a renewal"),
        RELEASE("a release");

        final String text;

        Call(String text) {
            this.text = text;
        }
    }

    /** A client that has made one call, so that it is connected. */
    private record Client(LockBackend backend, Grant held) {}

    private final Trials trials;
    private final ProxiedStore store;
    private final Duration timeout;
    private final Duration delay;

    SlowResponses(Trials trials, ProxiedStore store) {
        this.trials = trials;
        this.store = store;
        timeout = trials.settings().delays().shortLease().multipliedBy(4);
        delay = timeout.multipliedBy(4).dividedBy(5);
    }

    /** Describes the violation, if there is one. */
    Optional<String> test() throws Exception {
        Set<Call> suspects = EnumSet.allOf(Call.class);
        Map<Call, Duration> late = Map.of();
        for (int round = 0; round < ROUNDS && !suspects.isEmpty(); round++) {
            try (Trial trial = trials.open();
                    LagMeter lag = new LagMeter()) {
                late = lateCalls(List.copyOf(suspects), trial, lag);
            }
            suspects.retainAll(late.keySet());
        }
        return late.entrySet().stream()
                .min(Map.Entry.comparingByKey())
                .map(call -> call.getKey().text + " succeeded after " + Durations.text(call.getValue())
                        + ", although the call timeout is " + Durations.text(timeout) + ". Each response took "
                        + Durations.text(delay) + ", and the call was late in all " + ROUNDS + " tries");
    }

    /** Makes the calls at once, each with a client of its own. */
    private Map<Call, Duration> lateCalls(List<Call> calls, Trial trial, LagMeter lag) throws Exception {
        Map<Call, Client> clients = new EnumMap<>(Call.class);
        try {
            for (Call call : calls) {
                LockBackend backend = store.connect(timeout);
                trial.closeLater(backend);
                clients.put(call, new Client(backend, Trial.acquire(backend, trial.newName(), trial.longLease())));
            }
        } catch (RuntimeException | AssertionError e) {
            return Map.of(); // The machine is too slow for this timeout, or another rule reports the failure.
        }
        Map<Call, Duration> succeeded = new ConcurrentHashMap<>();
        long began = System.nanoTime();
        trial.closeLater(store::heal);
        store.delayReplies(delay);
        List<Thread> threads = clients.entrySet().stream()
                .map(each -> Threads.start(
                        "lock-tck-slow-response",
                        () -> time(each.getKey(), each.getValue(), trial)
                                .ifPresent(took -> succeeded.put(each.getKey(), took))))
                .toList();
        Deadline end = Deadline.after(trial.settings().delays().longest());
        for (Thread thread : threads) {
            if (!thread.join(Duration.ofNanos(end.left()))) {
                thread.interrupt(); // The faults report a call that hangs.
            }
        }
        Duration limit = timeout.plus(timeout.dividedBy(4)).plusNanos(lag.since(began));
        Map<Call, Duration> late = new HashMap<>(succeeded);
        late.values().removeIf(took -> took.compareTo(limit) <= 0);
        return Map.copyOf(late);
    }

    /** Returns how long the call took, or empty if it failed. */
    private static Optional<Duration> time(Call call, Client client, Trial trial) {
        Claim claim = trial.claim(trial.newName());
        long began = System.nanoTime();
        try {
            switch (call) {
                case ACQUIRE -> client.backend.acquire(claim, Duration.ZERO);
                case RENEW -> client.backend.renew(List.of(client.held));
                case RELEASE -> client.backend.release(client.held.claim());
            }
            return Optional.of(Duration.ofNanos(System.nanoTime() - began));
        } catch (RuntimeException | InterruptedException e) {
            return Optional.empty(); // The faults check the type of the exception.
        }
    }
}
