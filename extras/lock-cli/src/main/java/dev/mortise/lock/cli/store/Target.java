package dev.mortise.lock.cli.store;

import dev.mortise.lock.Lease;
import dev.mortise.lock.LeaseLostException;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.internal.Nanos;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * What {@code mortise run} acquires.
 *
 * @param permits the limit for {@link Kind#PERMIT}; otherwise 1
 */
public record Target(String name, Kind kind, int permits) {
    public static final int MOST_PERMITS = 32;

    public enum Kind {
        EXCLUSIVE,
        PERMIT,
        READ,
        WRITE
    }

    /** Waits without a limit if the patience is null. */
    public Optional<Lease> acquire(LockClient client, @Nullable Duration patience) throws InterruptedException {
        Duration limit = patience == null ? Duration.ofNanos(Nanos.FOREVER) : patience;
        try {
            return switch (kind) {
                case EXCLUSIVE -> client.lock(name).tryAcquire(limit);
                case PERMIT -> client.permits(name, permits).tryAcquire(limit);
                case READ -> client.shared(name).tryAcquireRead(limit);
                case WRITE -> client.shared(name).tryAcquireWrite(limit);
            };
        } catch (LeaseLostException e) {
            // The caller lost its place in a shared lock's queue, and has no patience left.
            return Optional.empty();
        }
    }

    /** Returns the locks whose holders can be in the way, the most telling first. */
    public List<String> obstacles() {
        String shared = name + "#shared";
        return switch (kind) {
            case EXCLUSIVE -> List.of(name);
            case PERMIT -> permitsOf(name, permits).toList();
            case READ ->
                Stream.concat(Stream.of(shared), permitsOf(shared, MOST_PERMITS))
                        .toList();
            case WRITE ->
                Stream.concat(permitsOf(shared, MOST_PERMITS), Stream.of(shared))
                        .toList();
        };
    }

    private static Stream<String> permitsOf(String name, int count) {
        return IntStream.range(0, count).mapToObj(index -> name + "#permit-" + index);
    }
}
