package dev.mortise.lock;

import static dev.mortise.lock.RecipeWorld.CLIENTS;
import static dev.mortise.lock.RecipeWorld.LEASE_MILLIS;
import static dev.mortise.lock.RecipeWorld.assertFound;
import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.internal.recipe.Term;
import dev.mortise.lock.spi.Holder;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import org.junit.jupiter.api.Test;

/** Elections under partitions, resignations and leaders that end their own terms. */
class ElectionProperties extends VirtualTimeProperty {
    /** The time for a lease to expire, plus the pause between terms and the waiter's back-off. */
    private static final long RECOVERY_MILLIS = LEASE_MILLIS + 2000 + 1000;

    private enum Variant {
        CORRECT,
        RELEASES_WHEN_INTERRUPTED,
        STOPS_ONLY_AFTER_THE_LOSS,
        LEADS_ONLY_ONCE
    }

    private int terms;

    @Override
    protected void assertCoverage(int tries) {
        assertThat(terms).isGreaterThan(4 * tries);
    }

    @Property(tries = 30, seed = "1")
    void oneLeaderAtATimeAndAlwaysANextOne(@ForAll("seeds") long seed) {
        simulate(seed, Variant.CORRECT);
    }

    @Test
    void wrongVariantsAreFound() {
        assertFound("two leaders work", seed -> simulate(seed, Variant.RELEASES_WHEN_INTERRUPTED));
        assertFound("two leaders work", seed -> simulate(seed, Variant.STOPS_ONLY_AFTER_THE_LOSS));
        assertFound("a leader appears", seed -> simulate(seed, Variant.LEADS_ONLY_ONCE));
    }

    private void simulate(long seed, Variant variant) {
        try (RecipeWorld world = new RecipeWorld(seed)) {
            List<Long> tokens = new ArrayList<>();
            Set<Lease> working = new HashSet<>();
            List<Election> elections = new ArrayList<>();
            for (LockClient client : world.clients) {
                int index = elections.size();
                elections.add(client.lock("leader").electWith(lease -> {
                    tokens.add(lease.token());
                    Term term = new ScriptedTerm(world, lease, working, variant);
                    if (variant == Variant.LEADS_ONLY_ONCE) {
                        CompletableFuture<?> unused =
                                term.ended().thenRun(() -> elections.get(index).close());
                    }
                    return term;
                }));
            }
            for (int fault = 0; fault < 5; fault++) {
                int leader = awaitLeader(world, elections);
                assertThat(elections.get(fault % CLIENTS).leader().map(Holder::label))
                        .contains("client" + leader);
                switch (world.random.nextInt(3)) {
                    case 0 -> elections.get(leader).resign();
                    case 1 -> world.cutOff[leader] = true;
                    default -> Arrays.fill(world.cutOff, true);
                }
                for (int steps = world.random.nextInt(150); steps > 0; steps--) {
                    step(world, elections);
                }
                Arrays.fill(world.cutOff, false);
            }
            if (variant == Variant.STOPS_ONLY_AFTER_THE_LOSS) {
                return; // Its terms ignore a close, which would hide the overlap that a later seed finds.
            }
            // Every candidate can still lead: each does so before it leaves.
            for (int left = CLIENTS; left > 0; left--) {
                elections.get(awaitLeader(world, elections)).close();
            }
            assertThat(world.actors.finishWithin(1000)).isTrue();
            world.actors.advance(RECOVERY_MILLIS);
            assertThat(world.store.holder("leader")).isEmpty();
            assertThat(tokens).as("terms grow").isSorted().doesNotHaveDuplicates();
            terms += tokens.size();
        }
    }

    private static int awaitLeader(RecipeWorld world, List<Election> elections) {
        for (long end = world.millis() + RECOVERY_MILLIS; world.millis() < end; ) {
            List<Integer> leaders = step(world, elections);
            if (!leaders.isEmpty()) {
                return leaders.get(0);
            }
        }
        throw new AssertionError("a leader appears within " + RECOVERY_MILLIS + " ms");
    }

    private static List<Integer> step(RecipeWorld world, List<Election> elections) {
        world.actors.advance(50);
        List<Integer> leaders = IntStream.range(0, CLIENTS)
                .filter(i -> elections.get(i).lease().isPresent())
                .boxed()
                .toList();
        assertThat(leaders).as("candidates with a lease").hasSizeLessThan(2);
        return leaders;
    }

    /** Works until it is interrupted or done, and needs up to 300 ms to stop. */
    private static final class ScriptedTerm implements Term {
        private final CompletableFuture<Void> ended = new CompletableFuture<>();
        private final CompletableFuture<Void> interrupted = new CompletableFuture<>();

        ScriptedTerm(RecipeWorld world, Lease lease, Set<Lease> working, Variant variant) {
            world.actors.spawn(() -> {
                assertThat(working).as("two leaders work at a time").isEmpty();
                working.add(lease);
                CompletableFuture<?> stop = variant == Variant.STOPS_ONLY_AFTER_THE_LOSS
                        ? lease.lost().toCompletableFuture()
                        : interrupted;
                world.actors
                        .here()
                        .await(CompletableFuture.anyOf(stop, world.actors.after(1000 + world.random.nextInt(9000))));
                if (variant == Variant.RELEASES_WHEN_INTERRUPTED) {
                    lease.close();
                }
                world.actors.sleep(world.random.nextInt(300));
                working.remove(lease);
                lease.close();
                ended.complete(null);
            });
        }

        @Override
        public void interrupt() {
            interrupted.complete(null);
        }

        @Override
        public CompletableFuture<Void> ended() {
            return ended;
        }

        @Override
        public boolean isCaller() {
            return ended.isDone();
        }
    }
}
