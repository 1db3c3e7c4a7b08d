package dev.mortise.lock.internal.recipe;

import dev.mortise.lock.Lease;
import dev.mortise.lock.LeaseLostException;
import dev.mortise.lock.Leases;
import dev.mortise.lock.internal.engine.Engine;
import dev.mortise.lock.internal.engine.LeaseOptions;
import dev.mortise.lock.spi.Claim;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.IntStream;

/** The locks {@code NAME#permit-0} to {@code NAME#permit-(count-1)}. */
public record PermitLocks(Engine engine, String name, int count, LeaseOptions options) {
    public static final int MOST = 32;

    public PermitLocks {
        if (count < 1 || count > MOST) {
            throw new IllegalArgumentException("the number of permits must be 1 to " + MOST + ", not " + count
                    + "; for more, divide the work among several names");
        }
        Claim.requireName(permit(Claim.requireName(name), count - 1));
    }

    private static String permit(String name, int index) {
        return name + "#permit-" + index;
    }

    public List<String> names() {
        return IntStream.range(0, count).mapToObj(index -> permit(name, index)).toList();
    }

    public PermitLocks withLease(Duration lease) {
        return new PermitLocks(
                engine, name, count, options.withLease(engine.context().requireLease(lease)));
    }

    /** Tries each permit once, until {@code held} has the wanted number. Returns whether it has. */
    public boolean scan(List<Lease> held, int wanted) throws InterruptedException {
        held.removeIf(lease -> !lease.isHeld());
        int first = engine.context().randomIndex(count);
        for (int i = 0; i < count && held.size() < wanted; i++) {
            engine.acquire(permit(name, (first + i) % count), options, false, 0).ifPresent(held::add);
        }
        return held.size() == wanted && held.stream().allMatch(Lease::isHeld);
    }

    /**
     * Scans until it has the wanted number, and never waits for one permit, because another may become free first. Only
     * the caller in the gate keeps some permits while it waits for more, so callers cannot deadlock.
     *
     * @throws LeaseLostException if the gate was lost, because another caller may then be collecting too
     */
    public Optional<Leases> collect(int wanted, Patience patience, Gate.Passage passage) throws InterruptedException {
        List<Lease> held = new ArrayList<>();
        try {
            while (!patience.retrying(() -> scan(held, wanted))) {
                if (patience.isOver()) {
                    return Optional.empty();
                }
                passage.gate().ensureHeld();
                passage.announce(patience);
                patience.pause();
            }
            Leases all = engine.context().api().leases(held);
            held.clear();
            return Optional.of(all);
        } finally {
            engine.context().api().leases(held).close();
        }
    }
}
