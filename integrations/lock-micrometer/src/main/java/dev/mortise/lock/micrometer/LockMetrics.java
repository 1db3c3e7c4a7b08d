package dev.mortise.lock.micrometer;

import dev.mortise.lock.LockEvent;
import dev.mortise.lock.LockListener;
import dev.mortise.lock.LockStoreException;
import io.micrometer.core.instrument.Counter;
import io.micrometer.core.instrument.Gauge;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.Tag;
import io.micrometer.core.instrument.Tags;
import io.micrometer.core.instrument.Timer;
import io.micrometer.core.instrument.binder.MeterBinder;
import io.micrometer.core.instrument.composite.CompositeMeterRegistry;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;

/**
 * Records the events of one client as meters. Thread-safe.
 *
 * <pre>{@code
 * LockMetrics metrics = new LockMetrics();
 * metrics.bindTo(registry);
 * LockClient locks = LockClient.builder(uri, Map.of()).listener(metrics).build();
 * }</pre>
 *
 * <ul>
 *   <li>{@code mortise.lock.wait}: a timer of acquires, with the tag {@code outcome}: acquired, busy or error
 *   <li>{@code mortise.lock.hold}: a timer of leases, however they ended
 *   <li>{@code mortise.lock.held}: a gauge of the leases that are held
 *   <li>{@code mortise.lock.losses}, {@code mortise.lock.renewal.failures} and {@code mortise.store.errors}: counters
 * </ul>
 */
public final class LockMetrics implements LockListener, MeterBinder {
    private final CompositeMeterRegistry registry = new CompositeMeterRegistry();
    private final Tags commonTags;
    private final Function<String, Iterable<Tag>> nameTags;
    private final Map<Tags, Meters> meters = new ConcurrentHashMap<>();

    /**
     * The held token of each name. A client holds one lease of a name at a time, but may report its end after the next
     * has begun.
     */
    private final Map<String, Long> held = new ConcurrentHashMap<>();

    /** Creates meters without tags for lock names, whose number is usually unbounded. */
    public LockMetrics() {
        this(Tags.empty());
    }

    /** Creates meters with these tags, which can distinguish several clients. */
    public LockMetrics(Iterable<Tag> tags) {
        this(tags, name -> Tags.empty());
        // Registers the counters now, so that they start at zero.
        meters.put(commonTags, new Meters(registry, commonTags));
    }

    /**
     * Meters with further tags for each lock name, except on the gauge.
     *
     * @param nameTags must return the same keys for all names, and few different values
     */
    public LockMetrics(Iterable<Tag> tags, Function<String, Iterable<Tag>> nameTags) {
        this.commonTags = Tags.of(tags);
        this.nameTags = Objects.requireNonNull(nameTags, "nameTags");
        Gauge.builder("mortise.lock.held", held, Map::size)
                .description("Leases that this client holds")
                .tags(commonTags)
                .register(registry);
    }

    @Override
    public void bindTo(MeterRegistry target) {
        registry.add(target);
    }

    @Override
    public void onEvent(LockEvent event) {
        Meters of = meters.computeIfAbsent(
                commonTags.and(nameTags.apply(event.name())), tags -> new Meters(registry, tags));
        boolean storeError =
                event.cause().filter(LockStoreException.class::isInstance).isPresent();
        if (storeError) {
            of.storeErrors.increment();
        }
        switch (event.kind()) {
            case ACQUIRED -> {
                of.acquired.record(event.took());
                held.put(event.name(), event.token().orElse(0));
            }
            case WAITED -> (storeError ? of.failed : of.busy).record(event.took());
            case UNCERTAIN -> of.renewalFailures.increment();
            case LOST -> {
                of.losses.increment();
                ended(event, of);
            }
            case RELEASED, LEAKED, UNRELEASED -> ended(event, of);
            case ATTEMPT, RENEWED -> {}
        }
    }

    private void ended(LockEvent event, Meters of) {
        boolean wasHeld = held.remove(event.name(), event.token().orElse(0));
        // UNRELEASED repeats for each retry, and also reports claims that never became a lease.
        if (wasHeld || event.kind() != LockEvent.Kind.UNRELEASED) {
            of.hold.record(event.took());
        }
    }

    /** The meters of one set of tags. */
    private static final class Meters {
        final Timer acquired;
        final Timer busy;
        final Timer failed;
        final Timer hold;
        final Counter losses;
        final Counter renewalFailures;
        final Counter storeErrors;

        Meters(MeterRegistry registry, Tags tags) {
            acquired = waitTimer(registry, tags, "acquired");
            busy = waitTimer(registry, tags, "busy");
            failed = waitTimer(registry, tags, "error");
            hold = Timer.builder("mortise.lock.hold")
                    .description("Time from acquiring a lease to its end")
                    .tags(tags)
                    .register(registry);
            losses = counter(registry, tags, "mortise.lock.losses", "Leases that ended without a release");
            renewalFailures =
                    counter(registry, tags, "mortise.lock.renewal.failures", "Renewals that the store did not confirm");
            storeErrors = counter(
                    registry, tags, "mortise.store.errors", "Store failures in acquires, renewals and releases");
        }

        private static Timer waitTimer(MeterRegistry registry, Tags tags, String outcome) {
            return Timer.builder("mortise.lock.wait")
                    .description("Time spent acquiring")
                    .tags(tags)
                    .tag("outcome", outcome)
                    .register(registry);
        }

        private static Counter counter(MeterRegistry registry, Tags tags, String name, String description) {
            return Counter.builder(name).description(description).tags(tags).register(registry);
        }
    }
}
