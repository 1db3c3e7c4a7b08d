package dev.mortise.lock.internal.engine;

import dev.mortise.lock.Lease;
import dev.mortise.lock.LockEvent;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.TestAccess;
import dev.mortise.lock.TimeSource;
import dev.mortise.lock.VirtualTime;
import dev.mortise.lock.spi.Attempt;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.Renewal;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;

/**
 * One client process in virtual time: an engine, a network that a test can break, and a way to pause the process as
 * SIGSTOP would. Everything runs on one thread, so a seed always gives the same run.
 */
final class SimulatedClient {
    static final Duration CALL_TIMEOUT = Duration.ofMillis(250);
    private static final long ONE_WAY_NANOS = 2_000_000;

    /** A fault for one call. A call without a fault takes two milliseconds each way. */
    enum Fate {
        /** The request never arrives; the client gets an exception after the call timeout. */
        REQUEST_LOST,
        /** The request takes effect; the client gets an exception after the call timeout. */
        REPLY_LOST,
        /** The request takes effect after the client got its exception. */
        REQUEST_LATE,
        /** The request takes effect at once; the response comes late, but within the call timeout. */
        REPLY_SLOW,
        /** Request and response both arrive late, so the call exceeds the call timeout. */
        REPLY_VERY_LATE,
        /** The request takes effect, and the call never returns. */
        HUNG,
        /** The call fails at once, and correctly reports that it had no effect. */
        REFUSED,
        /** The request takes effect, and the call throws an unexpected error. */
        BUG,
        /** The request takes effect, and the response is invalid. */
        NONSENSE,
        /** The response to a renewal omits every second grant. */
        PARTIAL
    }

    final int number;
    final VirtualTime world;
    final Engine engine;
    final ArrayList<Fate> fates = new ArrayList<>();
    final List<String> faults = new ArrayList<>();
    final List<LockEvent> events = new ArrayList<>();
    int calls;
    int renewCalls;

    /** Interrupts a blocking call as soon as it is true, even if the call's result is ready. */
    BooleanSupplier interrupted = () -> false;

    private final LockBackend store;
    private final ClientTime time = new ClientTime();
    private final Set<String> acquired = new HashSet<>();
    private final Set<String> released = new HashSet<>();
    private final Set<String> renewing = new HashSet<>();
    private final Map<String, Integer> waitingAtStore = new HashMap<>();
    private long stoppedUntil = Long.MIN_VALUE;

    SimulatedClient(int number, VirtualTime world, LockBackend store) {
        this(number, world, store, door -> door);
    }

    /** Wraps the gateway with {@code between}, so that a test can build a deliberately wrong client. */
    SimulatedClient(int number, VirtualTime world, LockBackend store, UnaryOperator<Gateway> between) {
        this.number = number;
        this.world = world;
        this.store = store;
        this.engine = new Engine(new EngineContext(
                TestAccess.API,
                "client" + number,
                store.guarantees(),
                time,
                between.apply(new Network()),
                new OneThread(),
                new EngineSettings(CALL_TIMEOUT, Duration.ofSeconds(60), "c" + number, 0),
                List.of(events::add)));
    }

    /** Pauses the process for this long. Its clock keeps running. */
    void stop(Duration time) {
        stoppedUntil = Math.max(stoppedUntil, world.nanoTime() + time.toNanos());
    }

    boolean isStopped() {
        return world.nanoTime() < stoppedUntil;
    }

    /** Runs the task now, or when the process resumes. */
    private void running(Runnable task) {
        if (isStopped()) {
            world.schedule(Duration.ofNanos(stoppedUntil - world.nanoTime()), () -> running(task));
        } else {
            task.run();
        }
    }

    private final class ClientTime implements TimeSource {
        @Override
        public long nanoTime() {
            return world.nanoTime();
        }

        @Override
        public void schedule(Duration delay, Runnable task) {
            world.schedule(delay, () -> running(task));
        }
    }

    private final class OneThread extends Workers implements Workers.CallerExecutor {
        @Override
        Executor renewals() {
            return this;
        }

        @Override
        Executor undos() {
            return this;
        }

        @Override
        public Executor waiting() {
            return this;
        }

        @Override
        CallerExecutor here() {
            return this;
        }

        @Override
        void close() {}

        @Override
        public boolean isCallingThread() {
            return false;
        }

        @Override
        public void execute(Runnable task) {
            time.schedule(Duration.ZERO, task);
        }

        @Override
        public void await(CompletableFuture<?> done) throws InterruptedException {
            TestAccess.API.advanceUntil(world, () -> done.isDone() || interrupted.getAsBoolean());
            if (interrupted.getAsBoolean()) {
                interrupted = () -> false;
                throw new InterruptedException();
            }
        }
    }

    /** Delivers calls to the store in virtual time, and records any call that breaks the SPI's contract. */
    private final class Network implements ScriptedGateway {
        /** Discards a response that is lost. */
        private static void ignore(Object unused) {}

        private Fate next() {
            calls++;
            return fates.isEmpty() ? null : fates.remove(0);
        }

        private void after(long nanos, Runnable task) {
            world.schedule(Duration.ofNanos(nanos), task);
        }

        private <T> void call(
                Supplier<T> effect,
                Supplier<T> nonsense,
                UnaryOperator<T> part,
                Consumer<Runnable> onReply,
                Gateway.Callback<T> done) {
            Fate fate = next();
            long timeout = CALL_TIMEOUT.toNanos();
            LockStoreException unknown = new LockStoreException("sim", "no answer", "wait", true, null);
            if (fate == null) {
                after(ONE_WAY_NANOS, () -> {
                    T answer = effect.get();
                    reply(ONE_WAY_NANOS, onReply, () -> done.accept(answer, null));
                });
                return;
            }
            switch (fate) {
                case REQUEST_LOST -> reply(timeout, onReply, () -> done.accept(null, unknown));
                case REPLY_LOST -> {
                    after(ONE_WAY_NANOS, () -> ignore(effect.get()));
                    reply(timeout, onReply, () -> done.accept(null, unknown));
                }
                case REQUEST_LATE -> {
                    after(timeout + timeout / 2, () -> ignore(effect.get()));
                    reply(timeout, onReply, () -> done.accept(null, unknown));
                }
                case REPLY_SLOW ->
                    after(ONE_WAY_NANOS, () -> {
                        T answer = effect.get();
                        reply(timeout - 2 * ONE_WAY_NANOS, onReply, () -> done.accept(answer, null));
                    });
                case REPLY_VERY_LATE ->
                    after(5 * timeout, () -> {
                        T answer = effect.get();
                        reply(5 * timeout, onReply, () -> done.accept(answer, null));
                    });
                case HUNG -> after(ONE_WAY_NANOS, () -> ignore(effect.get()));
                case REFUSED ->
                    reply(
                            ONE_WAY_NANOS,
                            onReply,
                            () -> done.accept(null, new LockStoreException("sim", "refused", "start it", false, null)));
                case BUG ->
                    after(ONE_WAY_NANOS, () -> {
                        ignore(effect.get());
                        reply(
                                ONE_WAY_NANOS,
                                onReply,
                                () -> done.accept(null, new AssertionError("a bug of the backend")));
                    });
                case NONSENSE ->
                    after(ONE_WAY_NANOS, () -> {
                        ignore(effect.get());
                        reply(ONE_WAY_NANOS, onReply, () -> done.accept(nonsense.get(), null));
                    });
                case PARTIAL ->
                    after(ONE_WAY_NANOS, () -> {
                        T answer = part.apply(effect.get());
                        reply(ONE_WAY_NANOS, onReply, () -> done.accept(answer, null));
                    });
            }
        }

        private void reply(long nanos, Consumer<Runnable> onReply, Runnable deliver) {
            after(nanos, () -> running(() -> onReply.accept(deliver)));
        }

        @Override
        public Call acquire(Claim claim, Duration patience, Executor on, Callback<Attempt> done) {
            long sent = world.nanoTime();
            if (!acquired.add(claim.owner())) {
                faults.add("owner used for two attempts: " + claim);
            }
            if (released.contains(claim.owner())) {
                faults.add("acquire after release of the same owner: " + claim);
            }
            boolean line = !patience.isZero();
            String name = claim.name();
            boolean[] counted = {line};
            if (line && waitingAtStore.merge(name, 1, Integer::sum) > 1) {
                faults.add("two waiters of " + name + " at the store");
            }
            Consumer<Runnable> onReply = deliver -> {
                if (counted[0]) {
                    counted[0] = false;
                    waitingAtStore.merge(name, -1, Integer::sum);
                }
                deliver.run();
            };
            call(
                    () -> since(sent, claim),
                    () -> Attempt.granted(
                            Claim.of(name, "somebody-else", claim.lease()).granted(claim.lease(), 1, world.nanoTime())),
                    attempt -> attempt,
                    onReply,
                    done);
            return () -> {
                // The engine has abandoned this call, and may send the next waiter's request.
                if (counted[0]) {
                    counted[0] = false;
                    waitingAtStore.merge(name, -1, Integer::sum);
                }
            };
        }

        private Attempt since(long sent, Claim claim) {
            Attempt attempt;
            try {
                attempt = store.acquire(claim, Duration.ZERO);
            } catch (InterruptedException e) {
                throw new IllegalStateException(e);
            }
            return attempt.grant()
                    .map(g -> Attempt.granted(claim.granted(g.lease(), g.token(), sent)))
                    .orElse(attempt);
        }

        @Override
        public void renew(List<Grant> grants, Executor on, Callback<Renewal> done) {
            long sent = world.nanoTime();
            renewCalls++;
            for (Grant grant : grants) {
                if (!renewing.add(grant.owner())) {
                    faults.add("two renewals in flight for " + grant);
                }
            }
            Consumer<Runnable> onReply = deliver -> {
                grants.forEach(grant -> renewing.remove(grant.owner()));
                deliver.run();
            };
            call(
                    () -> {
                        Renewal renewal = store.renew(grants);
                        return Renewal.of(
                                renewal.live().stream()
                                        .map(g -> g.renewed(sent))
                                        .toList(),
                                renewal.ended());
                    },
                    () -> Renewal.of(
                            grants.stream()
                                    .map(g -> g.claim().granted(g.lease(), g.token() + 1, sent))
                                    .toList(),
                            List.of()),
                    renewal -> Renewal.of(half(renewal.live()), half(renewal.ended())),
                    onReply,
                    done);
        }

        private static List<Grant> half(List<Grant> grants) {
            List<Grant> half = new ArrayList<>();
            for (int i = 1; i < grants.size(); i += 2) {
                half.add(grants.get(i));
            }
            return half;
        }

        @Override
        public void release(Claim claim, Executor on, Callback<Boolean> done) {
            released.add(claim.owner());
            call(() -> store.release(claim), () -> null, live -> live, Runnable::run, done);
        }

        /** Even-numbered clients combine the release and the acquire in one message; the others only release. */
        @Override
        public void release(Claim claim, Claim next, Executor on, ReleaseAndAcquireCallback done) {
            if (number % 2 == 1) {
                ScriptedGateway.super.release(claim, next, on, done);
                return;
            }
            long sent = world.nanoTime();
            released.add(claim.owner());
            if (!acquired.add(next.owner())) {
                faults.add("owner used for two attempts: " + next);
            }
            if (!claim.name().equals(next.name()) || claim.owner().equals(next.owner())) {
                faults.add("passed on from " + claim + " to " + next);
            }
            List<Attempt> attempt = new ArrayList<>();
            call(
                    () -> {
                        boolean live = store.release(claim);
                        attempt.add(since(sent, next));
                        return live;
                    },
                    () -> null,
                    live -> live,
                    Runnable::run,
                    (live, error) ->
                            done.accept(live, error != null || attempt.isEmpty() ? null : attempt.get(0), error));
        }

        @Override
        public void adopt(Grant held, Claim heir, Executor on, Callback<Grant> done) {
            long sent = world.nanoTime();
            call(
                    () -> {
                        Optional<Grant> grant = store.adopt(held, heir);
                        return grant.map(g -> heir.granted(g.lease(), g.token(), sent))
                                .orElse(null);
                    },
                    () -> held,
                    grant -> grant,
                    Runnable::run,
                    done);
        }
    }

    static Hold holdOf(Lease lease) {
        return Engine.holdOf(TestAccess.API.control(lease));
    }
}
