package dev.mortise.lock;

import static dev.mortise.lock.RecipeWorld.CLIENTS;
import static dev.mortise.lock.RecipeWorld.assertFound;
import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.List;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import org.junit.jupiter.api.Test;

/** Permits under contention, and with holders that die. */
class PermitProperties extends VirtualTimeProperty {
    private interface Acquirer {
        Lease acquire(LockClient client, int count) throws InterruptedException;
    }

    private int acquired;

    @Override
    protected void assertCoverage(int tries) {
        assertThat(acquired).isGreaterThan(4 * tries);
    }

    @Property(tries = 30, seed = "1")
    void exactlyNAreHeldAndPermitsOfCrashedHoldersReturn(@ForAll("seeds") long seed) {
        simulate(seed, (client, count) -> client.permits("p", count).acquire());
    }

    @Test
    void wrongVariantsAreFound() {
        assertFound(
                "at most n",
                seed -> simulate(
                        seed, (client, count) -> client.permits("p", count + 1).acquire()));
        assertFound(
                "n are reached",
                seed -> simulate(
                        seed, (client, count) -> client.lock("p#permit-0").acquire()));
    }

    private void simulate(long seed, Acquirer acquirer) {
        try (RecipeWorld world = new RecipeWorld(seed)) {
            int count = 1 + world.random.nextInt(3);
            world.lossRate = seed % 2 == 0 ? 0.02 : 0;
            // Client 0 takes all permits, and dies.
            List<Lease> leases = new ArrayList<>();
            world.actors.spawn(() -> {
                for (int i = 0; i < count; i++) {
                    leases.add(world.clients.get(0).permits("p", count).acquire());
                }
                world.cutOff[0] = true;
            });
            assertThat(world.actors.finishWithin(10_000)).isTrue();
            long[] most = {0};
            for (LockClient client : world.clients.subList(1, CLIENTS)) {
                world.actors.spawn(() -> {
                    for (int round = 0; round < 3; round++) {
                        try (Lease lease = acquirer.acquire(client, count)) {
                            leases.add(lease);
                            long held = leases.stream().filter(Lease::isHeld).count();
                            assertThat(held).as("at most n are held").isLessThanOrEqualTo(count);
                            most[0] = Math.max(
                                    most[0],
                                    leases.stream()
                                            .skip(count)
                                            .filter(Lease::isHeld)
                                            .count());
                            acquired++;
                            world.actors.sleep(1000 + world.random.nextInt(1000));
                        }
                    }
                });
            }
            assertThat(world.actors.finishWithin(60_000))
                    .as("the permits of the dead return")
                    .isTrue();
            assertThat(most[0]).as("n are reached").isEqualTo(count);
        }
    }
}
