package dev.mortise.lock;

import static dev.mortise.lock.RecipeWorld.CALL_TIMEOUT_MILLIS;
import static dev.mortise.lock.RecipeWorld.LEASE_MILLIS;
import static dev.mortise.lock.RecipeWorld.assertFound;
import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.Reservation.Result;
import dev.mortise.lock.spi.Holder;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import org.junit.jupiter.api.Test;

/** The end of a reservation, as observers and operators see it. */
class ReservationEndProperties extends VirtualTimeProperty {
    private static final Duration LONG = Duration.ofMinutes(10);

    private interface Observer {
        boolean hasEnded(LockClient client, String id) throws InterruptedException;
    }

    private static final Observer READS =
            (client, id) -> client.reservation(id).remaining().isEmpty();
    private static final Observer EXTENDS =
            (client, id) -> client.reservation(id).extend(Duration.ofMillis(1)) == Result.ENDED;

    private int reached;

    @Override
    protected void assertCoverage(int tries) {
        assertThat(reached).isGreaterThanOrEqualTo(tries);
    }

    @Property(tries = 30, seed = "1")
    void endedIsFinalFromTheMomentTheIdIsKnown(@ForAll("seeds") long seed) {
        observe(seed, READS);
    }

    @Test
    void aWrongVariantIsFound() {
        assertFound(
                "ended is final",
                seed -> observe(
                        seed,
                        (client, id) -> client.holder("a")
                                .filter(holder -> holder.state() == Holder.State.RESERVED)
                                .isEmpty()));
    }

    /** Two observers read between any two steps of the opening, the use and the end. A third also changes it. */
    private void observe(long seed, Observer observer) {
        try (RecipeWorld world = new RecipeWorld(seed)) {
            List<String> names = List.of("a", "b", "c").subList(0, 1 + world.random.nextInt(3));
            boolean expires = world.random.nextBoolean();
            String[] id = {""};
            long[] endedAt = {Long.MAX_VALUE};
            boolean[] mayEnd = {expires};
            world.actors.spawn(() -> {
                Optional<Reservation> made = world.clients
                        .get(0)
                        .all(names)
                        .tryReserve(expires ? Duration.ofMillis(300) : LONG, (stored, leases) -> {
                            id[0] = stored;
                            world.actors.sleep(world.random.nextInt(50));
                            mayEnd[0] |= world.random.nextInt(6) == 0;
                            return expires || !mayEnd[0];
                        });
                world.actors.sleep(200 + world.random.nextInt(100));
                mayEnd[0] = true;
                if (made.isPresent()) {
                    Result unused = made.get().withPatience(LONG).complete(leases -> {
                        assertThat(endedAt[0]).as("ended is final for a payer").isEqualTo(Long.MAX_VALUE);
                        world.actors.sleep(world.random.nextInt(100));
                    });
                }
            });
            for (int i = 1; i < RecipeWorld.CLIENTS; i++) {
                boolean changes = i == 1;
                LockClient client = world.clients.get(i);
                world.actors.spawn(() -> {
                    while (world.millis() < 800) {
                        world.actors.sleep(1 + world.random.nextInt(changes ? 150 : 3));
                        long start = world.millis();
                        if (id[0].isEmpty()) {
                            continue;
                        }
                        if ((changes ? EXTENDS : observer).hasEnded(client, id[0])) {
                            assertThat(mayEnd[0])
                                    .as("ended is final, so not before the end")
                                    .isTrue();
                            endedAt[0] = Math.min(endedAt[0], world.millis());
                        } else if (!changes && !expires) {
                            // Just at a deadline, a call that is too late shows as in use.
                            assertThat(start).as("ended is final").isLessThanOrEqualTo(endedAt[0]);
                        }
                        assertThat(world.millis() - start)
                                .as("every call is bounded")
                                .isLessThan(2 * CALL_TIMEOUT_MILLIS);
                    }
                });
            }
            world.finish();
            reached += endedAt[0] < Long.MAX_VALUE ? 2 : 0;
        }
    }

    /** With this seed, the dead payer's guard expires while the operator breaks it. */
    @Test
    void aGuardThatExpiresDuringTheBreakFreesTheName() {
        aBrokenReservationIsFreeOnceItsPayerCannotRelyOnIt(938224541398475719L);
    }

    /** The payer is alive, cut off, or has been dead for longer than its lease. */
    @Property(tries = 40, seed = "1")
    void aBrokenReservationIsFreeOnceItsPayerCannotRelyOnIt(@ForAll("seeds") long seed) {
        try (RecipeWorld world = new RecipeWorld(seed)) {
            Leases[] paying = new Leases[1];
            world.actors.spawn(() -> world.attempt(() -> {
                Result unused = world.clients
                        .get(0)
                        .lock("a")
                        .tryReserve(LONG)
                        .orElseThrow()
                        .complete(leases -> {
                            paying[0] = leases;
                            world.actors.sleep(6 * LEASE_MILLIS);
                        });
            }));
            world.actors.advance(100 + world.random.nextLong(LEASE_MILLIS));
            world.crashed[0] = world.random.nextBoolean();
            long delay = world.random.nextLong(2 * LEASE_MILLIS);
            world.actors.advance(delay);
            world.run(() -> {
                LockClient operator = world.clients.get(1);
                long start = world.millis();
                Duration free = operator.revoke(
                                "a", operator.holder("a").orElseThrow().owner())
                        .orElseThrow();
                assertThat(free.toMillis())
                        .isLessThanOrEqualTo(world.crashed[0] && delay > LEASE_MILLIS ? 0 : LEASE_MILLIS + 10);
                try (Lease next = operator.lock("a").acquire()) {
                    assertThat(paying[0].isHeld()).as("two holders").isFalse();
                    assertThat(world.millis() - start).isLessThan(free.toMillis() + 200);
                }
                reached++;
            });
        }
    }
}
