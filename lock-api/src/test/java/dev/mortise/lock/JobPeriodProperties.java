package dev.mortise.lock;

import static dev.mortise.lock.RecipeWorld.REQUEST_MILLIS;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.mortise.lock.internal.engine.Actors;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.LongStream;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;

/** Jobs whose interval equals the period of their timers, so that many calls come slightly early and wait. */
class JobPeriodProperties extends VirtualTimeProperty {
    private static final long PERIOD = 60_000;
    private static final int PERIODS = 300;
    private static final long LEASE_MILLIS = 30_000;
    private static final long JITTER = 2000;
    private static final long EARLY = 4000;

    /** A body starts after its call has read the mark, acquired the lock, and set or reread the mark. */
    private static final long ADMISSION = 3 * REQUEST_MILLIS;

    private enum Form {
        AT_MOST_EVERY,
        UNTIL_DONE_EVERY,
        UNTIL_DONE_EVERY_WITH_PATIENCE;

        Outcome call(LockClient client, LockBody<InterruptedException> body) throws InterruptedException {
            Job job = client.job("job");
            Duration interval = Duration.ofMillis(PERIOD);
            return switch (this) {
                case AT_MOST_EVERY -> job.atMostEvery(interval, Duration.ZERO, body);
                case UNTIL_DONE_EVERY -> job.untilDoneEvery(interval, Duration.ZERO, body);
                case UNTIL_DONE_EVERY_WITH_PATIENCE -> job.untilDoneEvery(interval, Duration.ofSeconds(20), body);
            };
        }
    }

    private int reached;

    @Override
    protected void assertCoverage(int tries) {
        assertThat(reached).isGreaterThanOrEqualTo(tries);
    }

    @Property(tries = 2, seed = "1")
    void alignedTimersRunTheJobOnceInEachPeriod(@ForAll("seeds") long seed) {
        for (Form form : Form.values()) {
            periods(seed, form, 0);
        }
    }

    /** The first stagger lets the servers overtake each other, and the second spreads them over the period. */
    @Property(tries = 2, seed = "1")
    void staggeredTimersRunTheJobOnceInEachPeriod(@ForAll("seeds") long seed) {
        for (Form form : Form.values()) {
            periods(seed, form, JITTER / 2);
            periods(seed, form, PERIOD / 3);
        }
    }

    private void periods(long seed, Form form, long stagger) {
        try (RecipeWorld world = new RecipeWorld(seed, LEASE_MILLIS)) {
            List<Long> starts = new ArrayList<>();
            for (int server = 0; server < 3; server++) {
                LockClient client = world.clients.get(server);
                long phase = server * stagger;
                world.actors.spawn(() -> {
                    for (int period = 0; period < PERIODS; period++) {
                        long fires = period * PERIOD + phase + world.random.nextLong(JITTER);
                        world.actors.sleep(fires - world.millis());
                        form.call(client, lease -> {
                            starts.add(world.millis());
                            reached += world.millis() - fires > ADMISSION ? 1 : 0;
                            world.actors.sleep(world.random.nextInt(300));
                        });
                    }
                });
            }
            assertThat(world.actors.finishWithin((PERIODS + 1) * PERIOD)).isTrue();

            String variant = form + " staggered by " + stagger + " ms";
            assertThat(starts.stream().map(start -> start / PERIOD))
                    .as("one run in each period, %s", variant)
                    .containsExactlyElementsOf(
                            LongStream.range(0, PERIODS).boxed().toList());
            for (int i = 1; i < PERIODS; i++) {
                assertThat(starts.get(i) - starts.get(i - 1))
                        .as("no run is too soon, %s", variant)
                        .isGreaterThanOrEqualTo(PERIOD - ADMISSION);
            }
        }
    }

    @Property(tries = 20, seed = "1")
    void anInterruptDuringTheWaitLosesNoRunAndAddsNone(@ForAll("seeds") long seed) {
        for (Form form : Form.values()) {
            try (EarlyCall early = new EarlyCall(seed, form)) {
                early.start(call -> assertThatThrownBy(call::run).isInstanceOf(InterruptedException.class))
                        .interrupt();
                early.assertOneRunFrom(early.due);
            }
        }
    }

    @Property(tries = 20, seed = "1")
    void aCloseDuringTheWaitLosesNoRunAndAddsNone(@ForAll("seeds") long seed) {
        for (Form form : Form.values()) {
            try (EarlyCall early = new EarlyCall(seed, form)) {
                early.start(call -> assertThatThrownBy(call::run)
                        .isInstanceOf(IllegalStateException.class)
                        .hasMessageContaining("closed"));
                early.world.actors.spawn(early.client::close);
                early.assertOneRunFrom(early.due);
            }
        }
    }

    /** The pause ends before or after the wait. */
    @Property(tries = 20, seed = "1")
    void aPauseDuringTheWaitLosesNoRunAndAddsNone(@ForAll("seeds") long seed) {
        for (Form form : Form.values()) {
            try (EarlyCall early = new EarlyCall(seed, form)) {
                early.start(Actors.Task::run);
                long pause = early.world.random.nextLong(2 * EARLY);
                early.world.clients.get(1).job("job").skipFor(Duration.ofMillis(pause));
                early.assertOneRunFrom(Math.max(early.due, early.world.millis() + pause));
            }
        }
    }

    private interface Expectation {
        void check(Actors.Task call) throws Exception;
    }

    /** A job that has run once, and a client that calls it again too early. */
    private final class EarlyCall implements AutoCloseable {
        final RecipeWorld world;
        final LockClient client;
        final long due;

        private final Form form;
        private final List<Long> starts = new ArrayList<>();

        EarlyCall(long seed, Form form) {
            this.form = form;
            world = new RecipeWorld(seed, LEASE_MILLIS);
            client = world.clients.get(0);
            long epoch = world.time.wallClock().toEpochMilli() - world.millis();
            world.run(() -> assertThat(form.call(client, lease -> {})).isEqualTo(Outcome.RAN));
            due = client.job("job").mark().orElseThrow().toEpochMilli() - epoch;
        }

        private void call(LockClient caller) throws InterruptedException {
            form.call(caller, lease -> starts.add(world.millis()));
        }

        /** Returns at a random moment of the call's wait. */
        Actors.Actor start(Expectation expectation) {
            world.actors.advance(due - EARLY - world.millis());
            Actors.Actor caller = world.actors.spawn(() -> expectation.check(() -> call(client)));
            world.actors.advance(world.random.nextLong(ADMISSION, EARLY));
            assertThat(caller.isFinished()).as("the early call waits").isFalse();
            return caller;
        }

        /** The timers of the other servers fire just after this time. */
        void assertOneRunFrom(long earliest) {
            world.actors.advance(earliest + 100 - world.millis());
            world.clients.subList(1, 3).forEach(other -> world.actors.spawn(() -> call(other)));
            world.finish();

            assertThat(starts).as("the runs of %s", form).hasSize(1);
            assertThat(starts.get(0)).as("the start of %s", form).isBetween(earliest, earliest + 1000);
            assertThat(world.store.holder("job")).isEmpty();
            reached++;
        }

        @Override
        public void close() {
            world.close();
        }
    }
}
