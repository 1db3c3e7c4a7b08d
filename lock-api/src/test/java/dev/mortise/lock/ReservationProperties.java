package dev.mortise.lock;

import static dev.mortise.lock.RecipeWorld.CLIENTS;
import static dev.mortise.lock.RecipeWorld.LEASE_MILLIS;
import static dev.mortise.lock.RecipeWorld.assertFound;
import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.RecipeWorld.BodyFailure;
import dev.mortise.lock.Reservation.Result;
import dev.mortise.lock.internal.engine.Actors;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import org.junit.jupiter.api.Test;

/** Reservations of one to three names, under simultaneous calls, failing bodies, lost messages and crashes. */
class ReservationProperties extends VirtualTimeProperty {
    private static final long TIME = 8000;
    private static final Duration PATIENCE = Duration.ofSeconds(20);

    /** Covers the requests of one call, and the rounding of a deadline. */
    private static final long SLACK = 100;

    /** The client that no simulation crashes. */
    private static final int RIVAL = CLIENTS - 1;

    private enum Flaw {
        NONE,
        CHECKS_THEN_ACTS,
        TAKES_IN_USE_FOR_ENDED,
        FREES_AFTER_A_FAILURE,
        EXTENDS_AFTER_A_FAILURE,
        STORE_FORGETS_THE_GUARD,
        KEEPS_THE_FIRST_TOKEN,
        ADDS_TO_THE_DEADLINE,
        CANCELS_BY_NAME
    }

    private int reached;

    @Override
    protected void assertCoverage(int tries) {
        assertThat(reached).isGreaterThanOrEqualTo(tries);
    }

    @Property(tries = 30, seed = "1")
    void ofSimultaneousCallsExactlyOneProceeds(@ForAll("seeds") long seed) {
        race(seed, Flaw.NONE, false);
    }

    @Property(tries = 200, seed = "1")
    void withLostMessagesAtMostOneCallIsDone(@ForAll("seeds") long seed) {
        race(seed, Flaw.NONE, true);
    }

    @Property(tries = 60, seed = "1")
    void aReservationStandsUntilItsDeadlineAndNoLonger(@ForAll("seeds") long seed) {
        life(seed, Flaw.NONE);
    }

    @Property(tries = 30, seed = "1")
    void aBodyThatOutlastsTheDeadlineKeepsTheNames(@ForAll("seeds") long seed) {
        lateBody(seed, Flaw.NONE);
    }

    @Property(tries = 30, seed = "1")
    void aRepeatedExtensionAddsNothing(@ForAll("seeds") long seed) {
        extensions(seed, Flaw.NONE);
    }

    @Property(tries = 30, seed = "1")
    void anEndedIdNeverAffectsALaterReservation(@ForAll("seeds") long seed) {
        successor(seed, Flaw.NONE);
    }

    @Test
    void wrongVariantsAreFound() {
        assertFound("exactly one is done", seed -> race(seed, Flaw.CHECKS_THEN_ACTS, false));
        assertFound("at most one is done", seed -> race(seed, Flaw.CHECKS_THEN_ACTS, true));
        assertFound("a live reservation is not ended", seed -> life(seed, Flaw.TAKES_IN_USE_FOR_ENDED));
        assertFound("no rival before the deadline", seed -> life(seed, Flaw.FREES_AFTER_A_FAILURE));
        assertFound("after the deadline", seed -> life(seed, Flaw.EXTENDS_AFTER_A_FAILURE));
        assertFound("one valid lease at a time", seed -> life(seed, Flaw.STORE_FORGETS_THE_GUARD));
        assertFound("tokens grow", seed -> life(seed, Flaw.KEEPS_THE_FIRST_TOKEN));
        assertFound("no rival during the body", seed -> lateBody(seed, Flaw.CHECKS_THEN_ACTS));
        assertFound("a repeat adds nothing", seed -> extensions(seed, Flaw.ADDS_TO_THE_DEADLINE));
        assertFound("the later reservation stands", seed -> successor(seed, Flaw.CANCELS_BY_NAME));
    }

    /** One reservation, and what its callers know about it. */
    private static final class Order {
        final RecipeWorld world;
        final Flaw flaw;
        final List<String> names;
        final List<Lease> leases = new ArrayList<>();
        final Map<String, Long> tokens = new HashMap<>();
        String id = "";

        /** The bounds of the deadline. They differ after an extension with an unknown outcome. */
        long earliest;

        long latest;

        /** Whether a body has succeeded, after which the reservation may end at any time. */
        boolean finished;

        Order(RecipeWorld world, Flaw flaw, long time) {
            this.world = world;
            this.flaw = flaw;
            names = List.of("a", "b", "c").subList(0, 1 + world.random.nextInt(3));
            world.run(() -> {
                earliest = world.millis() + time - 1;
                id = reserve(time).orElseThrow().id();
                latest = world.millis() + time + SLACK;
            });
            if (flaw == Flaw.STORE_FORGETS_THE_GUARD) {
                world.beforeAcquire = name -> {
                    boolean unused = name.startsWith("#") && world.store.evict(name);
                };
            }
        }

        Optional<Reservation> reserve(long time) throws InterruptedException {
            LockClient client = world.clients.get(RIVAL);
            return names.size() == 1
                    ? client.lock(names.get(0)).tryReserve(Duration.ofMillis(time))
                    : client.all(names).tryReserve(Duration.ofMillis(time));
        }

        Reservation in(int client) {
            Reservation reservation = world.clients.get(client).reservation(id);
            return world.random.nextBoolean() ? reservation : reservation.withPatience(PATIENCE);
        }

        Result complete(int client, LockSet.Body<InterruptedException> body) throws InterruptedException {
            Reservation reservation = in(client);
            if (flaw == Flaw.CHECKS_THEN_ACTS) {
                if (reservation.remaining().isEmpty()) {
                    return Result.ENDED;
                }
                body.run(new Leases(List.of()));
                Result unused = reservation.cancel();
                return Result.DONE;
            }
            try {
                Result result = reservation.complete(body);
                return flaw == Flaw.TAKES_IN_USE_FOR_ENDED && result == Result.IN_USE ? Result.ENDED : result;
            } catch (BodyFailure e) {
                if (flaw == Flaw.FREES_AFTER_A_FAILURE) {
                    names.forEach(world.store::evict);
                    tryAsRival(client, this::requireOverForRival);
                } else if (flaw == Flaw.EXTENDS_AFTER_A_FAILURE) {
                    Result unused = reservation.extend(Duration.ofHours(1));
                }
                throw e;
            }
        }

        /** Tries to acquire or reserve one of the names, and keeps nothing. */
        void tryAsRival(int client, Runnable granted) throws InterruptedException {
            DistributedLock lock = world.clients.get(client).lock(names.get(world.random.nextInt(names.size())));
            if (world.random.nextBoolean()) {
                boolean unused = lock.tryRun(lease -> {
                    granted.run();
                    enter(lease);
                });
            } else {
                assertThat(lock.tryReserve(Duration.ofMillis(TIME), (other, held) -> {
                            granted.run();
                            held.forEach(this::enter);
                            return false;
                        }))
                        .isEmpty();
            }
        }

        void enter(Lease lease) {
            if (lease.isHeld()) {
                assertThat(leases)
                        .as("one valid lease at a time")
                        .noneMatch(other -> other.name().equals(lease.name()) && other.isHeld());
                long last = tokens.getOrDefault(lease.name(), 0L);
                assertThat(flaw == Flaw.KEEPS_THE_FIRST_TOKEN ? 1 : lease.token())
                        .as("tokens grow")
                        .isGreaterThan(last);
                tokens.put(lease.name(), lease.token());
                leases.add(lease);
            }
        }

        void requireOverForRival() {
            assertThat(finished || world.millis() >= earliest)
                    .as("no rival before the deadline")
                    .isTrue();
        }

        void reported(boolean ended) {
            assertThat(ended && !finished && world.millis() < earliest)
                    .as("a live reservation is not ended")
                    .isFalse();
        }

        Result extend(int client, long time) throws InterruptedException {
            long start = world.millis();
            try {
                Reservation reservation = in(client);
                Duration base = flaw == Flaw.ADDS_TO_THE_DEADLINE
                        ? reservation.remaining().orElse(Duration.ZERO)
                        : Duration.ZERO;
                Result result = reservation.extend(base.plusMillis(time));
                if (result == Result.DONE) {
                    earliest = Math.max(earliest, start + time - 1);
                }
                return result;
            } finally {
                latest = Math.max(latest, world.millis() + time + SLACK);
            }
        }
    }

    private void race(long seed, Flaw flaw, boolean losses) {
        try (RecipeWorld world = new RecipeWorld(seed)) {
            Order order = new Order(world, flaw, 60_000);
            world.lossRate = losses ? 0.3 : 0;
            List<Result> results = new ArrayList<>();
            int callers = 2 + world.random.nextInt(4);
            for (int i = 0; i < callers; i++) {
                int client = world.random.nextInt(CLIENTS);
                world.actors.spawn(() -> {
                    world.actors.sleep(world.random.nextInt(20));
                    world.attempt(() -> results.add(
                            world.random.nextBoolean()
                                    ? order.in(client).cancel()
                                    : order.complete(client, held -> world.actors.sleep(world.random.nextInt(30)))));
                });
            }
            world.finish();
            if (losses) {
                assertThat(Collections.frequency(results, Result.DONE))
                        .as("at most one is done")
                        .isLessThanOrEqualTo(1);
            } else {
                assertThat(results).as("exactly one is done").hasSize(callers).containsOnlyOnce(Result.DONE);
                assertThat(world.store.holders("", 10)).as("no claim is left").isEmpty();
            }
            reached += results.size();
        }
    }

    private void life(long seed, Flaw flaw) {
        try (RecipeWorld world = new RecipeWorld(seed)) {
            Order order = new Order(world, flaw, TIME);
            if (world.random.nextInt(4) > 0) {
                world.startFaults();
            }
            world.crashWithin(0, 6 + 4 * order.names.size());
            world.crashWithin(1, 60);
            for (int i = 0; i < RIVAL; i++) {
                int client = i;
                world.actors.spawn(() -> {
                    for (int call = 0; call < 4 && !world.crashed[client]; call++) {
                        world.actors.sleep(world.random.nextInt(2000));
                        world.attempt(() -> anyCall(order, client));
                    }
                });
            }
            world.actors.spawn(() -> {
                while (world.millis() < TIME + 2 * LEASE_MILLIS) {
                    world.attempt(() -> order.tryAsRival(RIVAL, order::requireOverForRival));
                    world.actors.sleep(world.random.nextInt(600));
                }
            });
            world.finish();
            world.endFaults();
            // The guard of a dead caller lasts for one more lease.
            world.actors.advance(Math.max(order.latest - world.millis(), LEASE_MILLIS + SLACK));
            world.run(() -> {
                assertThat(order.in(RIVAL).remaining())
                        .as("after the deadline no time remains")
                        .isEmpty();
                if (world.random.nextBoolean()) {
                    assertThat(order.in(RIVAL).cancel())
                            .as("after the deadline the id is ended")
                            .isEqualTo(Result.ENDED);
                }
                assertThat(order.reserve(TIME))
                        .as("after the deadline the names are free")
                        .isPresent();
            });
        }
    }

    private void anyCall(Order order, int client) throws InterruptedException {
        RecipeWorld world = order.world;
        switch (world.random.nextInt(5)) {
            case 0 -> order.reported(order.in(client).remaining().isEmpty());
            case 1 -> order.reported(order.extend(client, 1 + world.random.nextLong(TIME)) == Result.ENDED);
            default -> order.reported(order.complete(client, held -> work(order, client, held)) == Result.ENDED);
        }
    }

    private void work(Order order, int client, Leases held) throws InterruptedException {
        RecipeWorld world = order.world;
        held.forEach(order::enter);
        reached++;
        if (world.random.nextInt(8) == 0) {
            world.freeze(client);
        }
        world.actors.sleep(world.random.nextInt(world.random.nextInt(4) == 0 ? 4000 : 100));
        if (world.crashed[client] || world.random.nextInt(10) > 0) {
            throw new BodyFailure();
        }
        order.finished = true;
    }

    private void lateBody(long seed, Flaw flaw) {
        try (RecipeWorld world = new RecipeWorld(seed)) {
            Order order = new Order(world, flaw, TIME);
            boolean[] working = {false};
            boolean fails = world.random.nextBoolean();
            Actors.Actor payer = world.actors.spawn(() -> {
                world.actors.sleep(order.earliest - world.millis() - SLACK - world.random.nextInt(1000));
                boolean returned = world.attempt(() -> assertThat(order.complete(0, held -> {
                            working[0] = true;
                            world.actors.sleep(LEASE_MILLIS + world.random.nextLong(2 * LEASE_MILLIS));
                            assertThat(held.isHeld()).isTrue();
                            working[0] = false;
                            reached++;
                            if (fails) {
                                throw new BodyFailure();
                            }
                        }))
                        .isEqualTo(Result.DONE));
                assertThat(returned).isEqualTo(!fails);
            });
            world.run(() -> {
                while (!payer.isFinished()) {
                    order.tryAsRival(
                            RIVAL,
                            () -> assertThat(working[0])
                                    .as("no rival during the body")
                                    .isFalse());
                    assertThat(order.in(1).remaining().isEmpty() && working[0] && flaw == Flaw.NONE)
                            .as("a reservation in use is not ended")
                            .isFalse();
                    world.actors.sleep(world.random.nextInt(400));
                }
                assertThat(order.reserve(TIME))
                        .as("free once the body has ended")
                        .isPresent();
            });
        }
    }

    private void extensions(long seed, Flaw flaw) {
        try (RecipeWorld world = new RecipeWorld(seed)) {
            Order order = new Order(world, flaw, 60_000);
            long time = 30_000L + world.random.nextInt(90_000);
            world.startFaults();
            world.crashWithin(0, 6 + 4 * order.names.size());
            for (int i = 0; i < 5; i++) {
                int client = i % CLIENTS;
                world.actors.spawn(
                        () -> world.attempt(() -> order.reported(order.extend(client, time) == Result.ENDED)));
            }
            world.finish();
            world.endFaults();
            world.run(() -> {
                long left = order.in(RIVAL).remaining().orElseThrow().toMillis();
                assertThat(world.millis() + left).as("a repeat adds nothing").isLessThanOrEqualTo(order.latest);
                assertThat(world.millis() + left)
                        .as("a confirmed deadline is kept")
                        .isGreaterThanOrEqualTo(order.earliest - 1);
                reached++;
            });
        }
    }

    private void successor(long seed, Flaw flaw) {
        try (RecipeWorld world = new RecipeWorld(seed)) {
            Order order = new Order(world, flaw, TIME);
            world.run(() -> {
                if (world.random.nextBoolean()) {
                    assertThat(order.in(0).cancel()).isEqualTo(Result.DONE);
                } else {
                    world.actors.sleep(TIME + SLACK);
                }
                Reservation later = order.reserve(600_000).orElseThrow();
                Map<String, String> owners = owners(order);
                world.startFaults();
                world.crashWithin(0, 8);
                for (int i = 0; i < 8; i++) {
                    int client = i % CLIENTS;
                    world.attempt(() -> useEnded(order, client));
                }
                world.endFaults();
                assertThat(owners(order)).as("the later reservation stands").isEqualTo(owners);
                assertThat(later.cancel()).isEqualTo(Result.DONE);
            });
        }
    }

    private void useEnded(Order order, int client) throws InterruptedException {
        Result result = switch (order.world.random.nextInt(3)) {
            case 0 -> order.in(client).cancel();
            case 1 -> order.extend(client, TIME);
            default ->
                order.complete(client, held -> {
                    throw new AssertionError("the body of an ended reservation ran");
                });
        };
        assertThat(result).isNotEqualTo(Result.DONE);
        assertThat(order.in(client).remaining()).isEmpty();
        if (order.flaw == Flaw.CANCELS_BY_NAME) {
            owners(order).forEach(order.world.clients.get(client)::revoke);
        }
        reached++;
    }

    private static Map<String, String> owners(Order order) {
        Map<String, String> owners = new TreeMap<>();
        order.names.forEach(name -> order.world.store.holder(name).ifPresent(claim -> owners.put(name, claim.owner())));
        return owners;
    }
}
