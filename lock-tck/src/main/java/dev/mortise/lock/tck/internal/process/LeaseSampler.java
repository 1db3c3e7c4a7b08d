package dev.mortise.lock.tck.internal.process;

import dev.mortise.lock.Lease;
import dev.mortise.lock.LockEvent;
import dev.mortise.lock.tck.internal.process.LogEntry.Field;
import dev.mortise.lock.tck.internal.process.LogEntry.Kind;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/** Samples the leases of a {@link ClientProcess}, and logs when they move their deadline, end or outlast it. */
final class LeaseSampler {
    /** The interval at which each lease is sampled, in milliseconds. */
    private static final int SAMPLE_MILLIS = 10;

    /** The number of samples within which the client's listener is notified of a renewal. */
    private static final int MAX_LATE_SAMPLES = 50;

    private final Queue<Held> watched = new ConcurrentLinkedQueue<>();
    private final long leaseNanos;
    private final Predicate<Lease> isHeld;
    private final Consumer<LogEntry> log;
    private volatile long lastSample = System.nanoTime();
    private volatile long lastPause = lastSample - TimeUnit.DAYS.toNanos(1);

    /** A lease, from its grant until it is released. */
    static final class Held {
        final int attempt;
        final Lease lease;
        boolean ended;
        boolean over;
        long seen;
        long end;
        long latestEnd;
        /** When the lease was seen held after its deadline, or zero. {@code lateBy} is the excess. */
        long late;

        long lateBy;
        int lateSamples;
        final AtomicInteger renewals = new AtomicInteger();

        /** The number of renewals at the last sample. */
        int seenRenewals;

        @Nullable
        Long base;

        int writes;

        Held(int attempt, Lease lease) {
            this.attempt = attempt;
            this.lease = lease;
        }
    }

    LeaseSampler(long leaseNanos, Predicate<Lease> isHeld, Consumer<LogEntry> log) {
        this.leaseNanos = leaseNanos;
        this.isHeld = isHeld;
        this.log = log;
    }

    /** Logs a grant of this kind, and samples its lease from now on. */
    Held add(int attempt, Lease lease, Kind kind) {
        Held held = new Held(attempt, lease);
        long before = System.nanoTime();
        long remaining = lease.remaining().toNanos();
        long after = System.nanoTime();
        held.end = before + remaining;
        held.latestEnd = after + remaining;
        held.seen = before;
        log.accept(new LogEntry(kind, attempt, after)
                .with(Field.TOKEN, lease.token())
                .with(Field.DEADLINE, held.end));
        watched.add(held);
        return held;
    }

    boolean wasPausedSince(long time) {
        return lastPause - time >= 0 || System.nanoTime() - lastSample > leaseNanos / 4;
    }

    /** Forgets all leases and returns true, unless one of them may have outlasted its deadline. */
    boolean clear() {
        boolean settled = watched.stream().allMatch(held -> held.late == 0);
        if (settled) {
            watched.clear();
        }
        return settled;
    }

    static void pause() {
        try {
            TimeUnit.MILLISECONDS.sleep(SAMPLE_MILLIS);
        } catch (InterruptedException e) {
            throw new IllegalStateException("unexpected interrupt", e);
        }
    }

    void onEvent(LockEvent event) {
        if (event.kind() != LockEvent.Kind.RENEWED && event.kind() != LockEvent.Kind.UNCERTAIN) {
            return;
        }
        for (Held held : watched) {
            if (held.lease.name().equals(event.name())
                    && held.lease.token() == event.token().orElse(0)) {
                if (event.kind() == LockEvent.Kind.RENEWED) {
                    held.renewals.incrementAndGet();
                } else {
                    log.accept(LogEntry.now(Kind.RENEWAL_UNKNOWN, held.attempt));
                }
            }
        }
    }

    void run() {
        while (true) {
            long now = System.nanoTime();
            if (now - lastSample > leaseNanos / 4) {
                lastPause = now;
            }
            lastSample = now;
            watched.forEach(this::watch);
            pause();
        }
    }

    /** Samples a lease, and logs how its state differs from the previous sample. */
    private void watch(Held held) {
        synchronized (held) {
            int renewals = held.renewals.get();
            if (held.late != 0) {
                late(held, renewals);
            }
            if (held.ended || held.late != 0) {
                return;
            }
            long before = System.nanoTime();
            boolean reportedHeld = isHeld.test(held.lease);
            long remaining = held.lease.remaining().toNanos();
            long after = System.nanoTime();
            if (!reportedHeld) {
                if (!held.over) {
                    held.over = true;
                    Kind kind = before >= held.latestEnd ? Kind.LOST_AT_DEADLINE : Kind.LOST_EARLY;
                    log.accept(new LogEntry(kind, held.attempt, before).with(Field.PREVIOUS_SAMPLE, held.seen));
                }
                return;
            }
            if (held.over && held.latestEnd != Long.MAX_VALUE) {
                held.latestEnd = Long.MAX_VALUE;
                log.accept(new LogEntry(Kind.HELD_AFTER_LOSS, held.attempt, before));
            } else if (before >= held.latestEnd && renewals == held.seenRenewals) {
                // This is a violation unless a renewal arrived in time, which the listener may report a little later.
                held.late = before;
                held.lateBy = before - held.latestEnd;
                held.lateSamples = 0;
            }
            if (remaining > 0 && before + remaining > held.end + 1_000_000) {
                held.end = before + remaining;
                log.accept(new LogEntry(Kind.RENEWED, held.attempt, after)
                        .with(Field.PREVIOUS_SAMPLE, held.seen)
                        .with(Field.TOKEN, held.lease.token())
                        .with(Field.DEADLINE, held.end));
                held.latestEnd = Math.max(held.latestEnd, after + remaining);
            }
            if (held.late == 0) {
                held.seenRenewals = renewals;
            }
            held.seen = before;
        }
    }

    /** Clears a suspected overrun of the deadline if a renewal is reported in time, and otherwise logs it. */
    private void late(Held held, int renewals) {
        if (renewals != held.seenRenewals) {
            held.late = 0;
            held.seenRenewals = renewals;
        } else if (++held.lateSamples > MAX_LATE_SAMPLES) {
            log.accept(new LogEntry(Kind.HELD_AFTER_DEADLINE, held.attempt, held.late)
                    .with(Field.EXCESS_NANOS, held.lateBy));
            held.late = 0;
            held.over = true;
            held.latestEnd = Long.MAX_VALUE;
        }
    }
}
