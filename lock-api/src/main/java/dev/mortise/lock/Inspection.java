package dev.mortise.lock;

import dev.mortise.lock.internal.Nanos;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Holder;
import dev.mortise.lock.spi.LockBackend;
import java.time.Duration;
import java.util.Collections;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;

/** Reads who holds locks, without changing the store. */
final class Inspection {
    private final Engine engine;
    private final EngineContext context;
    private final LockBackend backend;

    Inspection(Engine engine, LockBackend backend) {
        this.engine = engine;
        this.context = engine.context();
        this.backend = backend;
    }

    Optional<Holder> holder(String name) {
        context.requireOpen();
        return backend.holder(name).map(holder -> engine.withLeaseToken(name, holder));
    }

    SortedMap<String, Holder> holders(String prefix, int limit) {
        if (!prefix.isEmpty()) {
            Claim.requireName(prefix);
        }
        if (limit <= 0) {
            throw new IllegalArgumentException("limit must be positive: " + limit);
        }
        context.requireOpen();
        if (!context.guarantees().lists()) {
            throw new IllegalStateException(
                    context.store() + " cannot list its locks; query the holder of each name instead");
        }
        SortedMap<String, Holder> holders = new TreeMap<>();
        backend.holders(prefix, limit)
                .forEach((name, holder) -> holders.put(name, engine.withLeaseToken(name, holder)));
        return Collections.unmodifiableSortedMap(holders);
    }

    /** The time in which the ticket can still be adopted. */
    Optional<Duration> check(Ticket ticket) {
        context.requireOpen();
        context.requireHandover();
        return backend.holder(ticket.name())
                .filter(holder -> holder.owner().equals(ticket.owner()) && holder.token() == ticket.token())
                .flatMap(holder -> {
                    long untilDeadline = ticket.untilDeadline(context.time());
                    return untilDeadline <= 0
                            ? Optional.empty()
                            : Optional.of(Duration.ofNanos(Math.min(untilDeadline, Nanos.of(holder.rest()))));
                });
    }
}
