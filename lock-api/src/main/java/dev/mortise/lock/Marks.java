package dev.mortise.lock;

import dev.mortise.lock.internal.Backoff;
import dev.mortise.lock.internal.Nanos;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.LockBackend;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.Instant;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;

/**
 * Grants a lock at most once per slot or interval. The lock keeps runs from overlapping, and the name's mark, a time
 * in epoch milliseconds, keeps them from repeating.
 */
final class Marks {
    private static final int LONGEST_NAME = 500;
    private static final Instant LATEST = Instant.parse("9999-12-31T23:59:59Z");
    private static final long MOST_AHEAD = TimeUnit.DAYS.toMillis(1);
    private static final long FIRST_DELAY = TimeUnit.MILLISECONDS.toNanos(10);
    private static final long LONGEST_DELAY = TimeUnit.MILLISECONDS.toNanos(250);

    /** The value of a mark that was reset. Stores need not be able to write 0. */
    private static final long RESET = 1;

    private static final Step READ = new Step(-1, RESET);

    /** Sets the mark to {@code to} if it is at most {@code from}. */
    private record Step(long from, long to) {}

    private final Engine engine;
    private final EngineContext context;
    private final LockBackend backend;

    Marks(Engine engine, LockBackend backend) {
        this.engine = engine;
        this.context = engine.context();
        this.backend = backend;
    }

    Optional<Lease> acquireOnce(String name, LeaseOptions options, Instant slot) throws InterruptedException {
        if (slot.isBefore(Instant.ofEpochMilli(1)) || slot.isAfter(LATEST)) {
            throw new IllegalArgumentException(
                    "slot must be after 1970-01-01T00:00:00Z and before the year 10000: " + slot);
        }
        Step step = new Step(slot.toEpochMilli() - 1, slot.toEpochMilli());
        return acquire(name, options, () -> step);
    }

    Optional<Lease> acquireAtMostEvery(String name, LeaseOptions options, Duration interval)
            throws InterruptedException {
        long millis = millis(interval);
        return acquire(name, options, () -> {
            long now = wallMillis();
            return new Step(now, now + millis);
        });
    }

    /**
     * A refusal does not prove that the job is running: the holder may be a late caller of the previous slot. So the
     * caller retries for as long as the job is due, up to one call timeout.
     */
    private Optional<Lease> acquire(String name, LeaseOptions options, Supplier<Step> steps)
            throws InterruptedException {
        requireSupported(name);
        long start = context.now();
        Backoff backoff = new Backoff(FIRST_DELAY, LONGEST_DELAY);
        while (true) {
            Optional<Lease> lease = engine.acquire(name, options, false, 0);
            Step step = steps.get();
            if (lease.isPresent()) {
                return keepIfMarked(lease.get(), step);
            }
            if (!isDue(name, step, read(name))) {
                return Optional.empty();
            }
            long waited = context.now() - start;
            boolean retry = !onlyChecks(step) && waited < context.callTimeout();
            if (!retry && !isQuarantined(name, options, waited)) {
                return Optional.empty();
            }
            context.pause(backoff, start + Nanos.FOREVER);
        }
    }

    /**
     * After a crash, a store with quarantines refuses the next caller, however late it comes. That refusal must not
     * skip another slot.
     */
    private boolean isQuarantined(String name, LeaseOptions options, long waited) {
        return context.guarantees().quarantines()
                && waited < Nanos.of(context.guarantees().freedWithin(options.lease())) + context.callTimeout()
                && backend.holder(name).isEmpty();
    }

    private Optional<Lease> keepIfMarked(Lease lease, Step step) throws InterruptedException {
        boolean keep = false;
        try {
            boolean due = onlyChecks(step) ? isDue(lease.name(), step, read(lease.name())) : mark(lease, step);
            if (due) {
                lease.ensureHeld();
                keep = true;
            }
            return keep ? Optional.of(lease) : Optional.empty();
        } finally {
            if (!keep) {
                lease.close();
            }
        }
    }

    /** Retries with one owner, so that the store recognizes a request whose response was lost. */
    private boolean mark(Lease lease, Step step) throws InterruptedException {
        Claim by = newClaim(lease.name());
        long end = context.now() + Math.min(Nanos.of(lease.remaining()), context.outageLimit());
        Backoff backoff = new Backoff(FIRST_DELAY, LONGEST_DELAY);
        while (true) {
            try {
                OptionalLong refused = backend.advance(by, step.from(), step.to());
                refused.ifPresent(mark -> requirePlausible(lease.name(), step, mark));
                return refused.isEmpty();
            } catch (LockStoreException e) {
                if (!e.isTransient() || !lease.isHeld() || Nanos.reached(context.now(), end)) {
                    throw e;
                }
                context.pause(backoff, end);
            }
        }
    }

    private static boolean onlyChecks(Step step) {
        return step.from() == step.to();
    }

    private boolean isDue(String name, Step step, long mark) {
        if (!onlyChecks(step)) {
            requirePlausible(name, step, mark);
        }
        return mark <= step.from();
    }

    /** Rejects a mark from a caller whose clock was far ahead, which would otherwise stop the job silently. */
    private void requirePlausible(String name, Step step, long mark) {
        if (mark - Math.max(step.to(), wallMillis()) > MOST_AHEAD) {
            throw new IllegalStateException(
                    "the job '" + Claim.printable(name) + "' in " + context.store()
                            + " is marked as done until " + Instant.ofEpochMilli(mark)
                            + ", more than a day too far ahead;"
                            + " check the clocks and intervals of its callers, then call resetMark() or run: mortise mark NAME --reset");
        }
    }

    Optional<Instant> get(String name) {
        requireSupported(name);
        long mark = read(name);
        return mark <= RESET ? Optional.empty() : Optional.of(Instant.ofEpochMilli(mark));
    }

    void skipFor(String name, Duration time) {
        long until = wallMillis() + millis(time);
        requireSupported(name);
        OptionalLong unused = backend.advance(newClaim(name), until - 1, until);
    }

    void reset(String name) {
        requireSupported(name);
        OptionalLong unused = backend.advance(newClaim(name), Long.MAX_VALUE, RESET);
    }

    private long read(String name) {
        return backend.advance(newClaim(name), READ.from(), READ.to())
                .orElseThrow(() -> context.invalidResponse("advance", name, "a read returned no mark"));
    }

    private Claim newClaim(String name) {
        return Claim.of(name, context.newOwner(), context.guarantees().shortestLease());
    }

    private long wallMillis() {
        return context.time().wallClock().toEpochMilli();
    }

    private static long millis(Duration interval) {
        if (interval.isNegative()) {
            throw new IllegalArgumentException("interval must not be negative: " + interval);
        }
        return TimeUnit.NANOSECONDS.toMillis(Nanos.of(interval) + 999_999);
    }

    private void requireSupported(String name) {
        context.requireOpen();
        if (!context.guarantees().marks()) {
            throw new IllegalStateException(context.store()
                    + " keeps no marks, so it cannot run a job once per slot or interval; use a store whose"
                    + " guarantees say marks(), as all of Mortise's own do");
        }
        if (name.getBytes(StandardCharsets.UTF_8).length > LONGEST_NAME) {
            throw new IllegalArgumentException("the name of a job with a slot or an interval must have at most "
                    + LONGEST_NAME + " bytes of UTF-8; shorten it");
        }
    }
}
