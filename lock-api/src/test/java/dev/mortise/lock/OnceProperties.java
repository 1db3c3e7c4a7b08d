package dev.mortise.lock;

import static dev.mortise.lock.RecipeWorld.CLIENTS;
import static dev.mortise.lock.RecipeWorld.LEASE_MILLIS;
import static dev.mortise.lock.RecipeWorld.assertFound;
import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.RecipeWorld.BodyFailure;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Consistency;
import dev.mortise.lock.spi.Guarantees;
import dev.mortise.lock.spi.Holder;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.SplittableRandom;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import org.junit.jupiter.api.Test;

/** An event that is delivered several times, to handlers that throw, freeze and die. */
class OnceProperties extends VirtualTimeProperty {
    private static final Duration MEMORY = Duration.ofMinutes(5);
    private static final int SURVIVOR = CLIENTS - 1;

    private interface Receiver {
        Outcome deliver(LockClient client, LockBody<InterruptedException> handler) throws InterruptedException;
    }

    private static final Receiver ONCE =
            (client, handler) -> client.once("event", MEMORY).run(handler);
    private static final Receiver MARKS_FIRST =
            (client, handler) -> client.job("event").atMostEvery(MEMORY, Duration.ZERO, handler);
    private static final Receiver MARKS_FOR_EVER =
            (client, handler) -> client.job("event").untilDone(Instant.ofEpochSecond(1), Duration.ZERO, handler);
    private static final Receiver LOCK_ALONE =
            (client, handler) -> client.lock("event").tryRun(handler) ? Outcome.RAN : Outcome.BUSY;
    private static final Receiver HOLDS_AFTER_A_FAILURE = (client, handler) -> {
        if (client.holder("failed").isPresent()) {
            return Outcome.BUSY;
        }
        try {
            return ONCE.deliver(client, handler);
        } catch (BodyFailure e) {
            Optional<Reservation> unused = client.lock("failed").tryReserve(MEMORY);
            throw e;
        }
    };

    private record Success(int client, Lease lease, long start, long end) {}

    private int reached;

    @Override
    protected void assertCoverage(int tries) {
        assertThat(reached).isGreaterThanOrEqualTo(tries);
    }

    @Property(tries = 60, seed = "1")
    void onlyASuccessIsRemembered(@ForAll("seeds") long seed) {
        deliveries(seed, ONCE);
    }

    @Property(tries = 30, seed = "1")
    void anEventIsBusyThenDoneThenForgotten(@ForAll("seeds") long seed) {
        life(seed, ONCE);
    }

    /** Only a store that restarts its leases leaves the end of the memory to the caller's clock. */
    @Property(tries = 30, seed = "1")
    void restartsOfAReplicatedLogDoNotProlongTheMemory(@ForAll("seeds") long seed) throws Exception {
        VirtualTime time = new VirtualTime();
        InMemoryBackend store = new InMemoryBackend(time);
        Guarantees log = Guarantees.builder(Consistency.CONSENSUS)
                .exclusionSurvives()
                .tokensSurvive()
                .leases(Duration.ofMillis(10), Duration.ofDays(1), Duration.ofMillis(1))
                .freedWithin(lease -> lease)
                .outlivesClient(true)
                .build();
        LockClient restarting = LockClient.builder(ChangedBackend.of(store, "guarantees", unused -> log))
                .time(time)
                .build();
        assertThat(ONCE.deliver(restarting, lease -> {})).isEqualTo(Outcome.RAN);
        SplittableRandom random = new SplittableRandom(seed);
        long forgottenAt = MEMORY.plus(MEMORY.dividedBy(10)).toNanos();
        for (time.advance(Duration.ofSeconds(1)); time.nanoTime() < forgottenAt; ) {
            assertThat(ONCE.deliver(restarting, lease -> {})).isEqualTo(Outcome.ALREADY_DONE);
            Holder record = store.holder("event#once").orElseThrow();
            assertThat(store.renew(List.of(Claim.of("event#once", record.owner(), MEMORY)
                                    .granted(MEMORY, record.token(), time.nanoTime())))
                            .live())
                    .hasSize(1);
            time.advance(Duration.ofMillis(1 + random.nextInt(100_000)));
        }
        assertThat(ONCE.deliver(LockClient.builder(store).time(time).build(), lease -> {}))
                .isEqualTo(Outcome.ALREADY_DONE);
        assertThat(ONCE.deliver(restarting, lease -> {})).isEqualTo(Outcome.RAN);
        reached++;
    }

    @Test
    void wrongVariantsAreFound() {
        assertFound("already done only after a success", seed -> deliveries(seed, MARKS_FIRST));
        assertFound("the redelivery runs", seed -> deliveries(seed, HOLDS_AFTER_A_FAILURE));
        assertFound("repeats only after a failure", seed -> deliveries(seed, LOCK_ALONE));
        assertFound("busy during the first", seed -> life(seed, MARKS_FIRST));
        assertFound("remembered for the time", seed -> life(seed, LOCK_ALONE));
        assertFound("forgotten after the time", seed -> life(seed, MARKS_FOR_EVER));
    }

    private void deliveries(long seed, Receiver receiver) {
        try (RecipeWorld world = new RecipeWorld(seed)) {
            world.startFaults();
            world.crashWithin(0, 4);
            world.crashWithin(1, 8);
            List<Success> successes = new ArrayList<>();
            for (int i = 0; i < SURVIVOR; i++) {
                int client = i;
                world.actors.spawn(() -> {
                    for (int round = 0; round < 2 && !world.crashed[client]; round++) {
                        world.actors.sleep(world.random.nextInt(2000));
                        world.attempt(() -> deliver(world, receiver, client, successes));
                    }
                });
            }
            world.finish();
            world.endFaults();
            world.actors.advance(LEASE_MILLIS + 100);
            world.run(() -> deliver(world, receiver, SURVIVOR, successes));
            assertThat(successes).as("the redelivery runs").isNotEmpty();
            for (Success success : successes) {
                if (!world.crashed[success.client()] && !success.lease().isLost()) {
                    assertThat(successes)
                            .as("a success repeats only after a failure")
                            .noneMatch(other -> other.start() > success.end());
                }
            }
            world.actors.advance(MEMORY.toMillis());
            assertThat(world.store.holders("", 10)).as("no claim is left").isEmpty();
            reached++;
        }
    }

    private static void deliver(RecipeWorld world, Receiver receiver, int client, List<Success> successes)
            throws InterruptedException {
        Outcome outcome = receiver.deliver(world.clients.get(client), lease -> {
            long start = world.millis();
            world.actors.sleep(world.random.nextInt(1000));
            if (client != SURVIVOR && world.random.nextInt(6) == 0) {
                world.freeze(client);
            }
            if (world.crashed[client] || (client != SURVIVOR && world.random.nextBoolean())) {
                throw new BodyFailure();
            }
            successes.add(new Success(client, lease, start, world.millis()));
        });
        if (outcome == Outcome.ALREADY_DONE) {
            assertThat(successes).as("already done only after a success").isNotEmpty();
        }
    }

    private void life(long seed, Receiver receiver) {
        try (RecipeWorld world = new RecipeWorld(seed)) {
            long length = 1000 + world.random.nextLong(2 * LEASE_MILLIS);
            world.actors.spawn(
                    () -> assertThat(receiver.deliver(world.anyClient(), lease -> world.actors.sleep(length)))
                            .isEqualTo(Outcome.RAN));
            world.run(() -> {
                world.actors.sleep(50 + world.random.nextLong(length - 800));
                assertThat(receiver.deliver(world.anyClient(), lease -> {}))
                        .as("busy during the first")
                        .isEqualTo(Outcome.BUSY);
            });
            world.run(() -> {
                world.actors.sleep(MEMORY.toMillis() - 200);
                assertThat(receiver.deliver(world.anyClient(), lease -> {}))
                        .as("remembered for the time")
                        .isEqualTo(Outcome.ALREADY_DONE);
                world.actors.sleep(200);
                assertThat(world.store.holders("", 10)).as("no claim is left").isEmpty();
                assertThat(receiver.deliver(world.anyClient(), lease -> {}))
                        .as("forgotten after the time")
                        .isEqualTo(Outcome.RAN);
                reached++;
            });
        }
    }
}
