package dev.mortise.lock;

import static dev.mortise.lock.RecipeWorld.CLIENTS;
import static dev.mortise.lock.RecipeWorld.assertFound;
import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.RecipeWorld.BodyFailure;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import org.junit.jupiter.api.Test;

/** Readers and writers under contention, lost messages, pauses and crashes. */
class SharedLockProperties extends VirtualTimeProperty {
    private static final Duration PATIENCE = Duration.ofSeconds(30);

    private interface Access {
        boolean run(LockClient client, boolean write, Duration patience, LockBody<InterruptedException> body)
                throws InterruptedException;
    }

    private static final Access SHARED = (client, write, patience, body) -> write
            ? client.shared("s").tryWrite(patience, body)
            : client.shared("s").tryRead(patience, body);
    private static final Access EXCLUSIVE =
            (client, write, patience, body) -> client.lock("s").tryRun(patience, body);
    private static final Access WRITES_AS_A_READER =
            (client, write, patience, body) -> SHARED.run(client, false, patience, body);

    /** Excludes correctly, but each permit has its own tokens. */
    private static final Access PERMITS = (client, write, patience, body) -> client.permits("s", 32)
            .tryRun(
                    write ? 32 : 1,
                    patience,
                    leases -> body.run(leases.iterator().next()));

    private static final Access WRITER_POLLS = (client, write, patience, body) -> {
        if (!write) {
            return SHARED.run(client, false, patience, body);
        }
        for (int i = 0; i < 20; i++) {
            if (SHARED.run(client, true, Duration.ZERO, body)) {
                return true;
            }
        }
        return false;
    };

    private record Entry(Lease lease, boolean write) {}

    private int entered;

    @Override
    protected void assertCoverage(int tries) {
        assertThat(entered).isGreaterThan(4 * tries);
    }

    @Property(tries = 30, seed = "1")
    void noWriterOverlapsAnotherHolderAndTokensAreOrdered(@ForAll("seeds") long seed) {
        mixed(seed, SHARED);
    }

    @Property(tries = 15, seed = "1")
    void anyNumberOfReadersOverlap(@ForAll("seeds") long seed) {
        readers(seed, SHARED, PATIENCE);
    }

    @Property(tries = 15, seed = "1")
    void simultaneousReadsWithoutPatienceAllSucceed(@ForAll("seeds") long seed) {
        readers(seed, SHARED, Duration.ZERO);
    }

    @Property(tries = 20, seed = "1")
    void readersDoNotStarveAWriter(@ForAll("seeds") long seed) {
        stream(seed, SHARED);
    }

    @Property(tries = 20, seed = "1")
    void aWaitingWriterStopsNewReaders(@ForAll("seeds") long seed) {
        queue(seed, SHARED);
    }

    @Test
    void wrongVariantsAreFound() {
        assertFound("no writer overlaps", seed -> mixed(seed, WRITES_AS_A_READER));
        assertFound("token", seed -> mixed(seed, PERMITS));
        assertFound("all readers overlap", seed -> readers(seed, PERMITS, Duration.ofSeconds(1)));
        assertFound("all readers overlap", seed -> readers(seed, EXCLUSIVE, Duration.ZERO));
        assertFound("the writer gets its turn", seed -> stream(seed, WRITER_POLLS));
        assertFound("new readers wait", seed -> queue(seed, WRITER_POLLS));
    }

    private void mixed(long seed, Access access) {
        try (RecipeWorld world = new RecipeWorld(seed)) {
            if (world.random.nextInt(4) > 0) {
                world.lossRate = 0.02;
                world.pauseRate = 0.003;
                world.crashWithin(0, 80);
            }
            List<Entry> entries = new ArrayList<>();
            for (int i = 0; i < 6; i++) {
                int client = i % CLIENTS;
                world.actors.spawn(() -> {
                    for (int round = 0; round < 3 && !world.crashed[client]; round++) {
                        boolean write = world.random.nextInt(3) == 0;
                        Duration patience = world.random.nextInt(4) == 0 ? Duration.ZERO : PATIENCE;
                        world.actors.sleep(world.random.nextInt(300));
                        world.attempt(() -> access.run(world.clients.get(client), write, patience, lease -> {
                            enter(entries, new Entry(lease, write));
                            if (world.random.nextInt(12) == 0) {
                                world.freeze(client);
                            }
                            world.actors.sleep(world.random.nextInt(600));
                            if (world.random.nextInt(4) == 0) {
                                throw new BodyFailure();
                            }
                        }));
                    }
                });
            }
            world.finish();
            world.endFaults();
            world.run(() -> assertThat(access.run(
                            world.clients.get(1), true, PATIENCE, lease -> enter(entries, new Entry(lease, true))))
                    .as("the lock is free in the end")
                    .isTrue());
        }
    }

    private void enter(List<Entry> entries, Entry next) {
        if (!next.lease().isHeld()) {
            return;
        }
        assertThat(entries)
                .as("no writer overlaps another holder")
                .noneMatch(other ->
                        (other.write() || next.write()) && other.lease().isHeld());
        long token = next.lease().token();
        if (next.write()) {
            assertThat(entries)
                    .as("a writer's token exceeds all earlier ones")
                    .allMatch(other -> other.lease().token() < token);
        } else {
            assertThat(entries)
                    .as("a reader's token is at least the last writer's")
                    .allMatch(other -> !other.write() || other.lease().token() <= token);
        }
        entries.add(next);
        entered++;
    }

    private void readers(long seed, Access access, Duration patience) {
        try (RecipeWorld world = new RecipeWorld(seed)) {
            int local = world.random.nextBoolean() ? 40 : 4;
            int total = local + 2 * CLIENTS;
            int[] inside = {0};
            for (int i = 0; i < total; i++) {
                LockClient client = world.clients.get(i < local ? 0 : i % CLIENTS);
                world.actors.spawn(() -> access.run(client, false, patience, lease -> {
                    inside[0]++;
                    world.actors.sleep(60_000);
                }));
            }
            world.actors.advance(5000);
            assertThat(inside[0]).as("all readers overlap").isEqualTo(total);
            entered += total;
        }
    }

    /** The readers overlap, so the lock is never free unless new ones are stopped. */
    private void stream(long seed, Access access) {
        try (RecipeWorld world = new RecipeWorld(seed)) {
            for (int i = 0; i < 8; i++) {
                LockClient client = world.clients.get(seed % 2 == 0 ? 0 : i % CLIENTS);
                world.actors.spawn(() -> {
                    while (true) {
                        assertThat(access.run(client, false, PATIENCE, lease -> {
                                    entered++;
                                    world.actors.sleep(300 + world.random.nextInt(300));
                                }))
                                .isTrue();
                    }
                });
            }
            world.actors.advance(500 + world.random.nextInt(500));
            boolean[] wrote = {false};
            world.actors.spawn(() -> access.run(world.anyClient(), true, PATIENCE, lease -> wrote[0] = true));
            world.actors.advance(2000);
            assertThat(wrote[0]).as("the writer gets its turn").isTrue();
        }
    }

    private void queue(long seed, Access access) {
        try (RecipeWorld world = new RecipeWorld(seed)) {
            boolean[] wrote = {false};
            world.actors.spawn(() -> access.run(world.anyClient(), false, PATIENCE, lease -> world.actors.sleep(3000)));
            world.actors.advance(200);
            world.actors.spawn(() -> access.run(world.anyClient(), true, PATIENCE, lease -> wrote[0] = true));
            world.actors.advance(200);
            for (int i = 0; i < 6; i++) {
                world.actors.spawn(() -> {
                    world.actors.sleep(world.random.nextInt(1500));
                    boolean patient = world.random.nextBoolean();
                    assertThat(access.run(
                                    world.anyClient(),
                                    false,
                                    patient ? PATIENCE : Duration.ZERO,
                                    lease -> assertThat(wrote[0])
                                            .as("new readers wait for the writer")
                                            .isTrue()))
                            .isEqualTo(patient);
                    entered++;
                });
            }
            world.finish();
        }
    }
}
