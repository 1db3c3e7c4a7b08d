package dev.mortise.lock;

import static dev.mortise.lock.RecipeWorld.LEASE_MILLIS;
import static dev.mortise.lock.RecipeWorld.assertFound;
import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.internal.engine.Actors;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import org.junit.jupiter.api.Test;

/** Overlapping sets of names, with timeouts, interrupts and lost requests at any position. */
class LockSetProperties extends VirtualTimeProperty {
    private static final List<String> NAMES = List.of("a", "B", "c", "\u00e9");

    private interface Acquirer {
        Optional<Leases> acquire(LockClient client, List<String> names, Duration patience) throws InterruptedException;
    }

    private static final Acquirer CORRECT =
            (client, names, patience) -> client.all(names).tryAcquire(patience);

    /** A wrong variant: it acquires in the caller's order, and releases nothing after a failure. */
    private static final Acquirer NAIVE = (client, names, patience) -> {
        List<Lease> held = new ArrayList<>();
        for (String name : names.stream().distinct().toList()) {
            Optional<Lease> lease = client.lock(name).tryAcquire(patience);
            if (lease.isEmpty()) {
                return Optional.empty();
            }
            held.add(lease.get());
        }
        return Optional.of(new Leases(held));
    };

    private int acquired;
    private int failed;

    @Override
    protected void assertCoverage(int tries) {
        assertThat(acquired).isGreaterThan(tries);
    }

    @Property(tries = 30, seed = "1")
    void overlappingSetsAlwaysFinish(@ForAll("seeds") long seed) {
        simulate(seed, CORRECT, false);
    }

    @Property(tries = 30, seed = "1")
    void aFailureLeavesNoNameHeld(@ForAll("seeds") long seed) {
        simulate(seed, CORRECT, true);
        assertThat(failed).isPositive();
    }

    @Test
    void wrongVariantsAreFound() {
        assertFound("all sets finish", seed -> simulate(seed, NAIVE, false));
        assertFound("no name stays held", seed -> simulate(seed, NAIVE, true));
    }

    private void simulate(long seed, Acquirer acquirer, boolean faults) {
        try (RecipeWorld world = new RecipeWorld(seed)) {
            world.lossRate = faults ? 0.05 : 0;
            Set<String> inUse = new HashSet<>();
            for (int i = 0; i < 10; i++) {
                List<String> names = world.random
                        .ints(3, 0, NAMES.size())
                        .mapToObj(NAMES::get)
                        .toList();
                Duration patience = faults ? Duration.ofMillis(world.random.nextInt(300)) : Duration.ofDays(1);
                Actors.Actor actor = world.actors.spawn(() -> {
                    try {
                        Optional<Leases> leases = acquirer.acquire(world.anyClient(), names, patience);
                        failed += leases.isEmpty() ? 1 : 0;
                        leases.ifPresent(held -> use(world, held, names, inUse));
                    } catch (InterruptedException | LockException e) {
                        assertThat(faults).as(e.toString()).isTrue();
                        failed++;
                    }
                });
                if (faults && world.random.nextInt(3) == 0) {
                    world.time.schedule(Duration.ofMillis(world.random.nextInt(100)), actor::interrupt);
                }
            }
            assertThat(world.actors.finishWithin(30_000)).as("all sets finish").isTrue();
            world.lossRate = 0;
            world.actors.advance(LEASE_MILLIS);
            assertThat(world.store.holders("", 10)).as("no name stays held").isEmpty();
        }
    }

    private void use(RecipeWorld world, Leases leases, List<String> names, Set<String> inUse) {
        try (leases) {
            assertThat(names).allMatch(name -> leases.get(name).isHeld()).noneMatch(inUse::contains);
            inUse.addAll(names);
            world.actors.here().awaitUninterruptibly(world.actors.after(world.random.nextInt(60)));
            names.forEach(inUse::remove);
            acquired++;
        }
    }
}
