package dev.mortise.lock;

import static dev.mortise.lock.RecipeWorld.CLIENTS;
import static dev.mortise.lock.RecipeWorld.assertFound;
import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.RecipeWorld.BodyFailure;
import dev.mortise.lock.internal.engine.Actors;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import org.junit.jupiter.api.Test;

/** Jobs whose runners throw, freeze and die, and whose store fails. */
class JobProperties extends VirtualTimeProperty {
    private static final Duration PATIENCE = Duration.ofSeconds(60);
    private static final int SURVIVOR = CLIENTS - 1;

    /** Long enough for the default call timeout, which must exceed the outage. */
    private static final long LONG_LEASE_MILLIS = 30_000;

    private interface Starter {
        Outcome start(LockClient client, Instant slot, Duration patience, LockBody<InterruptedException> body)
                throws InterruptedException;
    }

    private static final Starter UNTIL_DONE =
            (client, slot, patience, body) -> client.job("job").untilDone(slot, patience, body);
    private static final Starter AT_MOST_ONCE =
            (client, slot, patience, body) -> client.job("job").atMostOnce(slot, patience, body);
    private static final Starter RAN_OR_NOT = (client, slot, patience, body) ->
            AT_MOST_ONCE.start(client, slot, Duration.ZERO, body) == Outcome.RAN ? Outcome.RAN : Outcome.ALREADY_DONE;
    private static final Starter LOCK_ALONE =
            (client, slot, patience, body) -> client.lock("job").tryRun(patience, body) ? Outcome.RAN : Outcome.BUSY;
    private static final Starter IMPATIENT =
            (client, slot, patience, body) -> UNTIL_DONE.start(client, slot, Duration.ZERO, body);
    private static final Starter CHECKS_FIRST = (client, slot, patience, body) ->
            client.holder("job").isPresent() ? Outcome.BUSY : UNTIL_DONE.start(client, slot, patience, body);

    private record Run(int client, Lease lease, long start, long end) {}

    private int reached;

    @Override
    protected void assertCoverage(int tries) {
        assertThat(reached).isGreaterThanOrEqualTo(tries);
    }

    @Property(tries = 40, seed = "1")
    void everySlotIsCompletedAndRepeatsOnlyAfterAFailure(@ForAll("seeds") long seed) {
        slots(seed, UNTIL_DONE);
    }

    @Property(tries = 30, seed = "1")
    void anOutageWhenTheTimerFiresLosesNoSlot(@ForAll("seeds") long seed) {
        List.of(UNTIL_DONE, AT_MOST_ONCE, RAN_OR_NOT).forEach(starter -> outage(seed, starter));
    }

    @Property(tries = 30, seed = "1")
    void aHungRunMakesTheNextSlotBusy(@ForAll("seeds") long seed) {
        List.of(UNTIL_DONE, AT_MOST_ONCE).forEach(starter -> hung(seed, starter));
    }

    /** The first runner fails at any time of the hour, and the other servers wait for it. */
    @Property(tries = 10, seed = "1")
    void aTakeoverNeitherRepeatsItsRunNorCancelsTheNext(@ForAll("seeds") long seed) {
        try (RecipeWorld world = new RecipeWorld(seed)) {
            long period = 60_000;
            long failsAfter = world.random.nextLong(period - 2000);
            List<Long> completed = new ArrayList<>();
            for (int tick = 0; tick < 2; tick++) {
                for (LockClient client : world.clients) {
                    boolean fails = tick == 0 && client.equals(world.clients.get(0));
                    long fires = tick * period + (fails ? 0 : 100 + world.random.nextInt(500));
                    world.actors.spawn(() -> world.attempt(() -> {
                        world.actors.sleep(fires);
                        Outcome unused = client.job("job").untilDoneEvery(Duration.ofSeconds(55), PATIENCE, lease -> {
                            world.actors.sleep(fails ? failsAfter : 300);
                            if (fails) {
                                throw new BodyFailure();
                            }
                            completed.add(fires / period);
                        });
                    }));
                }
            }
            world.finish();
            assertThat(completed).as("one run for each tick").containsExactly(0L, 1L);
            reached++;
        }
    }

    @Test
    void wrongVariantsAreFound() {
        assertFound("every slot is completed", seed -> slots(seed, IMPATIENT));
        assertFound("repeats only after a failure", seed -> slots(seed, LOCK_ALONE));
        assertFound("already done only if completed", seed -> slots(seed, AT_MOST_ONCE));
        assertFound("the slot runs once", seed -> outage(seed, CHECKS_FIRST));
        assertFound("a blocked slot is busy", seed -> hung(seed, RAN_OR_NOT));
    }

    private void slots(long seed, Starter starter) {
        try (RecipeWorld world = new RecipeWorld(seed)) {
            world.startFaults();
            for (int round = 0; round < SURVIVOR; round++) {
                world.crashWithin(round, 8);
                Instant slot = world.time.wallClock();
                List<Run> completed = new ArrayList<>();
                for (int i = 0; i < CLIENTS; i++) {
                    int client = i;
                    if (!world.crashed[client]) {
                        world.actors.spawn(() -> call(world, starter, client, slot, completed));
                    }
                }
                world.finish();
                assertThat(completed).as("every slot is completed").isNotEmpty();
                for (Run run : completed) {
                    if (!world.crashed[run.client()] && !run.lease().isLost()) {
                        assertThat(completed)
                                .as("a completed slot repeats only after a failure")
                                .noneMatch(other -> other.start() > run.end());
                    }
                }
                reached++;
            }
        }
    }

    private static void call(RecipeWorld world, Starter starter, int client, Instant slot, List<Run> completed)
            throws Exception {
        world.actors.sleep(world.random.nextInt(client == SURVIVOR ? 300 : 30));
        LockBody<InterruptedException> body = lease -> {
            long start = world.millis();
            world.actors.sleep(world.random.nextInt(1500));
            if (client != SURVIVOR && world.random.nextInt(6) == 0) {
                world.freeze(client);
            }
            if (world.crashed[client] || (client != SURVIVOR && world.random.nextBoolean())) {
                throw new BodyFailure();
            }
            completed.add(new Run(client, lease, start, world.millis()));
        };
        Actors.Task call = () -> {
            if (starter.start(world.clients.get(client), slot, PATIENCE, body) == Outcome.ALREADY_DONE) {
                assertThat(completed).as("already done only if completed").isNotEmpty();
            }
        };
        // A pause can cost even the survivor its lease, and it has then not survived that call.
        boolean returned = world.attempt(call);
        while (!returned && client == SURVIVOR && world.pauseRate > 0) {
            returned = world.attempt(call);
        }
    }

    private void outage(long seed, Starter starter) {
        try (RecipeWorld world = new RecipeWorld(seed, LONG_LEASE_MILLIS)) {
            Instant slot = world.time.wallClock();
            int[] runs = {0};
            for (LockClient client : world.clients) {
                world.actors.spawn(() -> {
                    world.actors.sleep(10 + world.random.nextInt(10));
                    world.attempt(() -> {
                        starter.start(client, slot, PATIENCE, lease -> runs[0]++);
                    });
                });
            }
            // The outage begins before the first request, or between any two of the first few.
            world.actors.advance(world.random.nextInt(30));
            Arrays.fill(world.cutOff, true);
            world.actors.advance(1000);
            Arrays.fill(world.cutOff, false);
            world.finish();
            assertThat(runs[0]).as("the slot runs once").isEqualTo(1);
            reached++;
        }
    }

    private void hung(long seed, Starter starter) {
        try (RecipeWorld world = new RecipeWorld(seed)) {
            Instant first = world.time.wallClock();
            world.actors.spawn(() -> assertThat(
                            starter.start(world.clients.get(0), first, PATIENCE, lease -> world.actors.sleep(10_000)))
                    .isEqualTo(Outcome.RAN));
            world.actors.advance(1000);
            for (LockClient client : world.clients) {
                world.actors.spawn(() -> {
                    long patience = world.random.nextBoolean() ? 0 : world.random.nextInt(4000);
                    long start = world.millis();
                    assertThat(starter.start(client, first.plusSeconds(1), Duration.ofMillis(patience), lease -> {}))
                            .as("a blocked slot is busy")
                            .isEqualTo(Outcome.BUSY);
                    assertThat(world.millis() - start).isBetween(patience, patience + 1000);
                    reached++;
                });
            }
            world.finish();
        }
    }
}
