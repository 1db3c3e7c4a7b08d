package dev.mortise.lock;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.Holds.Hold;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.LockBackend;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SplittableRandom;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;

/**
 * Threads that acquire, renew and release a few locks while a test injects faults into the store. Like the engine, they
 * undo calls that get no response, and rely on a lease until its deadline. Only the test's thread may call this class.
 */
public final class Load implements AutoCloseable {
    /** Limits how long locks are held, so that a long lease does not slow the load down. */
    private static final Duration LONGEST_PERIOD = Duration.ofSeconds(2);

    private final Holds holds;
    private final Duration lease;
    private final Duration callTimeout;
    private final List<Thread> threads = new ArrayList<>();
    private final List<AtomicLong> grants = new ArrayList<>();
    private final List<Throwable> wrong = new CopyOnWriteArrayList<>();

    /** The call that each thread is in. */
    private final Map<Thread, Call> calls = new ConcurrentHashMap<>();

    /** Detects a call that hangs. A call that only waits for the end of a short fault stays within the allowance. */
    private record Call(Stopwatch watch, Duration limit) {
        boolean isOverdue() {
            return watch.elapsed().compareTo(limit.plus(watch.allowance())) > 0;
        }
    }

    /** Whether the injected fault is expected to end leases early. */
    private final boolean earlyEnds;

    private final AtomicLong early = new AtomicLong();
    private volatile boolean over;

    /**
     * Starts two threads for each client.
     *
     * @param callTimeout the clients' call timeout
     */
    public Load(Holds holds, List<LockBackend> clients, List<String> names, Duration lease, Duration callTimeout) {
        this(holds, clients, names, lease, callTimeout, false);
    }

    /**
     * Starts two threads for each client.
     *
     * @param earlyEnds whether a lease that ends before its deadline is only counted, instead of failing the test
     */
    public Load(
            Holds holds,
            List<LockBackend> clients,
            List<String> names,
            Duration lease,
            Duration callTimeout,
            boolean earlyEnds) {
        this.earlyEnds = earlyEnds;
        this.holds = holds;
        this.lease = lease;
        this.callTimeout = callTimeout;
        Thread pulse = new Thread(this::pulse, "pulse");
        pulse.setDaemon(true);
        threads.add(pulse);
        pulse.start();
        SplittableRandom seeds = new SplittableRandom(TestSeed.get());
        for (LockBackend client : clients) {
            AtomicLong count = new AtomicLong();
            grants.add(count);
            for (int i = 0; i < 2; i++) {
                SplittableRandom random = seeds.split();
                Thread thread = new Thread(() -> live(client, names, random, count), "load");
                thread.setDaemon(true);
                threads.add(thread);
                thread.start();
            }
        }
    }

    private void pulse() {
        while (!over) {
            try {
                TimeUnit.MILLISECONDS.sleep(10);
            } catch (InterruptedException e) {
                return;
            }
            calls.forEach((thread, call) -> {
                if (call.isOverdue() && calls.remove(thread, call)) {
                    AssertionError late = new AssertionError("a call does not end");
                    late.setStackTrace(thread.getStackTrace());
                    wrong.add(late);
                }
            });
        }
    }

    private void live(LockBackend client, List<String> names, SplittableRandom random, AtomicLong count) {
        while (!over) {
            try {
                Claim claim = Holds.claim(names.get(random.nextInt(names.size())), lease);
                Duration patience = Duration.ofMillis(random.nextInt(3) * 200L);
                Optional<Hold> hold = Optional.empty();
                begun(patience);
                try {
                    hold = holds.take(client, claim, patience);
                } catch (LockStoreException e) {
                    undo(client, claim);
                    TimeUnit.MILLISECONDS.sleep(20);
                    continue;
                } finally {
                    ended();
                }
                if (hold.isPresent()) {
                    count.incrementAndGet();
                    hold(client, hold.get(), random);
                } else {
                    TimeUnit.MILLISECONDS.sleep(5);
                }
            } catch (InterruptedException e) {
                return;
            } catch (RuntimeException | AssertionError e) {
                wrong.add(e);
                return;
            }
        }
    }

    private void hold(LockBackend client, Hold hold, SplittableRandom random) throws InterruptedException {
        long period = Math.min(lease.toNanos(), LONGEST_PERIOD.toNanos());
        // Most holds are short; one in six lasts up to two periods, if its renewals succeed.
        long end = hold.given + random.nextLong(random.nextInt(6) == 0 ? 2 * period : period / 10);
        while (!over && System.nanoTime() - Math.min(end, hold.until) < 0) {
            TimeUnit.MILLISECONDS.sleep(Math.min(lease.toMillis() / 6, 10 + random.nextInt(100)));
            long deadline = hold.until;
            try {
                begun(Duration.ZERO);
                boolean live = holds.renew(client, hold);
                if (!live && hold.until - deadline < 0) {
                    // The store reported the claim as ended before its deadline.
                    early.incrementAndGet();
                    if (!earlyEnds) {
                        wrong.add(new AssertionError("ended before its time: " + hold + ", deadline " + deadline));
                    }
                }
            } catch (LockStoreException e) {
                // The outcome is unknown, so the loop retries until the deadline.
            } finally {
                ended();
            }
        }
        begun(Duration.ZERO);
        try {
            holds.release(client, hold);
            ended();
        } catch (LockStoreException e) {
            undo(client, hold.claim);
        }
    }

    /** Retries the release until the store acknowledges it, or the claim must have expired. */
    private void undo(LockBackend client, Claim claim) throws InterruptedException {
        long end = System.nanoTime() + 2 * lease.toNanos();
        while (System.nanoTime() - end < 0) {
            begun(Duration.ZERO);
            try {
                client.release(claim);
                return;
            } catch (LockStoreException e) {
                TimeUnit.MILLISECONDS.sleep(20);
            } finally {
                ended();
            }
        }
    }

    /** Starts timing a call, which must return within its limit; {@link #ended} stops the timer. */
    private void begun(Duration patience) {
        calls.put(Thread.currentThread(), new Call(Stopwatch.start(), callTimeout.plus(patience)));
    }

    private void ended() {
        calls.remove(Thread.currentThread());
    }

    private void requireSound() {
        if (!wrong.isEmpty()) {
            throw new AssertionError(
                    "seed " + TestSeed.get() + ": wrong " + wrong.size() + " times, first: " + wrong.get(0),
                    wrong.get(0));
        }
    }

    /** Waits until every client has been granted a lock that it requested after this call. */
    public void awaitService(Duration within) {
        // Each of a client's two threads may have an acquire in flight already.
        List<Long> enough = grants.stream().map(count -> count.get() + 3).toList();
        await().atMost(within).untilAsserted(() -> {
            requireSound();
            for (int i = 0; i < grants.size(); i++) {
                assertThat(grants.get(i).get()).as("grants of client %s", i).isGreaterThanOrEqualTo(enough.get(i));
            }
        });
    }

    /** How many leases ended before their time. */
    public long early() {
        return early.get();
    }

    /** The number of grants that this client has received. */
    public long grants(int client) {
        return grants.get(client).get();
    }

    /** Stops the threads, and throws if a call hung, a lease ended early or a thread failed. */
    @Override
    public void close() {
        over = true;
        for (Thread thread : threads) {
            try {
                thread.join(
                        callTimeout.plus(lease.multipliedBy(4)).plusSeconds(20).toMillis());
            } catch (InterruptedException e) {
                throw new AssertionError(e);
            }
            assertThat(thread.isAlive()).as("a call does not end").isFalse();
        }
        requireSound();
    }
}
