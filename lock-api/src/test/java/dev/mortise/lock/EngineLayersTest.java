package dev.mortise.lock;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.PrintWriter;
import java.io.StringWriter;
import java.lang.reflect.Modifier;
import java.util.List;
import java.util.regex.Pattern;
import java.util.spi.ToolProvider;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** Checks the layers that {@code docs/architecture.md} describes. */
class EngineLayersTest {
    /** Bottom first. Every other class of the package is below these. */
    private static final List<List<Class<?>>> LAYERS = List.of(
            List.of(Hold.class),
            List.of(EngineContext.class),
            List.of(Undos.class, Patience.class, Marks.class, LeaseLog.class, Throttle.class),
            List.of(HoldTable.class, Waiter.class, Revocation.class),
            List.of(Outages.class),
            List.of(Waiters.class, Adoption.class, Detachment.class),
            List.of(Shutdown.class),
            List.of(Engine.class),
            List.of(Inspection.class, ReportedCall.class, DetachedClaims.class, ThreadLock.class, TermThread.class),
            List.of(Job.class, Once.class, Gate.class),
            List.of(PermitLocks.class, Reservations.class, Reservation.class, LockSet.class),
            List.of(Permits.class, SharedLock.class),
            List.of(Recipes.class, Election.class),
            List.of(DistributedLock.class),
            List.of(LockClient.class),
            List.of(LockStores.class));

    /** A line of jdeps. A nested class counts as its top-level class. */
    private static final Pattern DEPENDENCY =
            Pattern.compile("(dev\\.mortise[\\w.]+)\\S*\\s+-> (dev\\.mortise[\\w.]+)");

    private static int layer(String name) {
        return IntStream.range(0, LAYERS.size())
                .filter(i ->
                        LAYERS.get(i).stream().anyMatch(type -> type.getName().equals(name)))
                .findFirst()
                .orElse(-1);
    }

    @Test
    void eachLayerUsesOnlyLowerLayers() {
        StringWriter output = new StringWriter();
        PrintWriter out = new PrintWriter(output);
        ToolProvider.findFirst("jdeps")
                .orElseThrow()
                .run(out, out, "-verbose:class", "-filter:none", "target/classes/dev");
        assertThat(DEPENDENCY
                        .matcher(output.toString())
                        .results()
                        .filter(use -> !use.group(1).equals(use.group(2)) && layer(use.group(2)) >= 0))
                .isNotEmpty()
                // Reservations and sets share their public callback and result types.
                .filteredOn(use -> !use.group(1).concat(use.group(2)).matches("(.*?\\.(Reservations?|LockSet)){2}"))
                .allSatisfy(
                        use -> assertThat(layer(use.group(1))).as(use.group()).isGreaterThan(layer(use.group(2))));
    }

    @Test
    void stateIsPrivate() {
        assertThat(Stream.concat(LAYERS.stream().flatMap(List::stream), Stream.of(Lease.class, LossSignal.class))
                        .flatMap(type -> Stream.of(type.getDeclaredFields())))
                .allMatch(field -> Modifier.isPrivate(field.getModifiers()) || Modifier.isStatic(field.getModifiers()));
    }
}
