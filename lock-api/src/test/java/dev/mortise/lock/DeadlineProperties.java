package dev.mortise.lock;

import static dev.mortise.lock.RecipeWorld.assertFound;
import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.function.UnaryOperator;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import org.junit.jupiter.api.Test;

/** A hold that passes through many clients ends at its first deadline, and not before. */
class DeadlineProperties extends VirtualTimeProperty {
    private static final long TOTAL = 600_000;

    /** The latency of a few requests. */
    private static final long SLACK = 50;

    private int handovers;

    @Override
    protected void assertCoverage(int tries) {
        assertThat(handovers).isGreaterThan(2 * tries);
    }

    @Property(tries = 30, seed = "1")
    void tenMinutesInAll(@ForAll("seeds") long seed) {
        simulate(seed, lock -> lock.holdFor(Duration.ofMillis(TOTAL)), lock -> lock);
    }

    @Property(tries = 30, seed = "1")
    void anHeirCannotRestartTheHold(@ForAll("seeds") long seed) {
        UnaryOperator<DistributedLock> tenMinutes = lock -> lock.holdFor(Duration.ofMillis(TOTAL));
        simulate(seed, tenMinutes, tenMinutes);
    }

    @Test
    void wrongVariantsAreFound() {
        UnaryOperator<DistributedLock> noDeadline = lock -> lock.withLease(Duration.ofMillis(TOTAL));
        assertFound("ends at the deadline", seed -> simulate(seed, noDeadline, noDeadline));
        assertFound("ends at the deadline", seed -> simulate(seed, noDeadline, lock -> lock));
    }

    private void simulate(long seed, UnaryOperator<DistributedLock> first, UnaryOperator<DistributedLock> heir) {
        try (RecipeWorld world = new RecipeWorld(seed)) {
            world.actors.spawn(() -> {
                Lease lease = first.apply(world.anyClient().lock("cart")).acquire();
                long end = world.millis() + TOTAL;
                String ticket = lease.detach();
                for (int hops = 1 + world.random.nextInt(8); hops > 0; hops--) {
                    world.actors.sleep(world.random.nextLong((end - world.millis()) / 3));
                    DistributedLock lock = heir.apply(world.anyClient().lock("cart"));
                    assertThat(lock.tryAcquire()).isEmpty();
                    assertThat(world.millis()
                                    + lock.checkTicket(ticket).orElseThrow().toMillis())
                            .as("the ticket ends at the deadline")
                            .isBetween(end - SLACK, end + SLACK);
                    Lease next = lock.adopt(ticket).orElseThrow();
                    assertThat(next.token()).isGreaterThan(lease.token());
                    assertThat(world.millis() + next.remaining().toMillis())
                            .as("the lease ends at the deadline")
                            .isBetween(end - TOTAL / 100 - SLACK, end + SLACK);
                    assertThat(lock.checkTicket(ticket)).isEmpty();
                    assertThat(world.anyClient().lock("cart").adopt(ticket)).isEmpty();
                    world.actors.sleep(world.random.nextInt(1000));
                    lease = next;
                    ticket = lease.detach();
                    handovers++;
                }
                DistributedLock other = world.anyClient().lock("cart");
                world.actors.sleep(end - SLACK - world.millis());
                assertThat(other.tryAcquire()).isEmpty();
                world.actors.sleep(2 * SLACK);
                assertThat(other.checkTicket(ticket)).isEmpty();
                assertThat(other.adopt(ticket)).isEmpty();
                assertThat(other.tryAcquire()).isPresent();
            });
            assertThat(world.actors.finishWithin(2 * TOTAL)).isTrue();
        }
    }
}
