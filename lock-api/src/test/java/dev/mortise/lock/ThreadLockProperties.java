package dev.mortise.lock;

import static dev.mortise.lock.RecipeWorld.LEASE_MILLIS;
import static dev.mortise.lock.RecipeWorld.assertFound;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;

import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Lock;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Function;
import java.util.stream.IntStream;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import org.junit.jupiter.api.Test;

/** The reentrant view against {@link ReentrantLock}, and after a loss. */
class ThreadLockProperties extends VirtualTimeProperty {
    private int reentries;

    @Override
    protected void assertCoverage(int tries) {
        assertThat(reentries).isGreaterThan(tries / 2);
    }

    @Property(tries = 30, seed = "1")
    void withoutFaultsItBehavesAsAReentrantLock(@ForAll("seeds") long seed) {
        compare(seed, lock -> lock.asLock().tryLock());
    }

    @Property(tries = 30, seed = "1")
    void noEntrySucceedsOnALostLease(@ForAll("seeds") long seed) {
        lose(seed, ThreadLock::tryLock);
    }

    @Test
    void wrongVariantsAreFound() {
        assertFound(
                "tryLock",
                seed -> compare(
                        seed,
                        lock -> lock.asLock().holdCount() == 0 && lock.asLock().tryLock()));
        assertFound("re-entry after a loss", seed -> lose(seed, lock -> lock.holdCount() > 0 || lock.tryLock()));
    }

    /** Four threads of two clients take turns, each through a new view. */
    private void compare(long seed, Function<DistributedLock, Boolean> tryLock) {
        try (RecipeWorld world = new RecipeWorld(seed)) {
            ReentrantLock model = new ReentrantLock();
            for (int i = 0; i < 4; i++) {
                int thread = i;
                DistributedLock lock = world.clients.get(i % 2).lock("a");
                world.actors.spawn(() -> {
                    for (int step = 0; step < 15; step++) {
                        world.actors.sleep(400L * step + 100L * thread - world.millis());
                        int requests = world.requests;
                        boolean reentry = model.isHeldByCurrentThread();
                        switch (world.random.nextInt(4)) {
                            case 0 ->
                                assertThat(tryLock.apply(lock)).as("tryLock").isEqualTo(model.tryLock());
                            case 1 ->
                                assertThat(lock.asLock().tryLock(30, TimeUnit.MILLISECONDS))
                                        .isEqualTo(model.tryLock());
                            default -> assertThat(outcome(lock.asLock())).isEqualTo(outcome(model));
                        }
                        assertThat(lock.asLock().holdCount()).isEqualTo(model.getHoldCount());
                        if (reentry && model.isHeldByCurrentThread()) {
                            assertThat(world.requests)
                                    .as("re-entry sends nothing")
                                    .isEqualTo(requests);
                            reentries++;
                        }
                    }
                    world.actors.sleep(1000);
                    while (model.isHeldByCurrentThread()) {
                        model.unlock();
                        lock.asLock().unlock();
                    }
                });
            }
            assertThat(world.actors.finishWithin(60_000)).isTrue();
            assertThat(world.store.holder("a")).isEmpty();
        }
    }

    private static String outcome(Lock lock) {
        Throwable thrown = catchThrowable(lock::unlock);
        return thrown == null ? "unlocked" : thrown.getClass().getName();
    }

    private void lose(long seed, Function<ThreadLock, Boolean> enter) {
        try (RecipeWorld world = new RecipeWorld(seed)) {
            ThreadLock lock = world.clients.get(0).lock("a").asLock();
            int depth = 1 + world.random.nextInt(3);
            IntStream.range(0, depth).forEach(i -> lock.lock());
            long token = lock.lease().token();
            if (world.random.nextBoolean()) {
                world.store.evict("a");
            } else {
                world.cutOff[0] = true;
            }
            world.actors.advance(LEASE_MILLIS + world.random.nextInt(1000));
            world.cutOff[0] = false;

            assertThat(catchThrowable(() -> enter.apply(lock)))
                    .as("re-entry after a loss")
                    .isInstanceOf(LeaseLostException.class);
            assertThat(lock.holdCount()).isEqualTo(depth);
            IntStream.range(1, depth).forEach(i -> lock.unlock());
            assertThatThrownBy(lock::unlock).isInstanceOf(LeaseLostException.class);
            assertThatThrownBy(lock::lease).isInstanceOf(IllegalMonitorStateException.class);

            lock.lock();
            assertThat(lock.lease().token()).isGreaterThan(token);
            lock.unlock();
            reentries += depth;
        }
    }

    @Test
    void aLeaseThatTheCallerHasIsReenteredAndNotReleased() throws Exception {
        try (LockClient client = LockClient.builder(new InMemoryBackend()).build();
                Lease lease = client.lock("a").acquire()) {
            ThreadLock view = client.lock("a").asLock();
            assertThatThrownBy(() -> client.lock("b").asLock().lockWith(lease))
                    .isInstanceOf(IllegalArgumentException.class);
            view.lockWith(lease);
            assertThat(view.tryLock()).isTrue();
            assertThat(view.lease()).isSameAs(lease);
            view.unlock();
            view.unlock();

            assertThat(view.holdCount()).isZero();
            assertThat(lease.isHeld()).isTrue();
        }
    }
}
