package dev.mortise.lock.internal.engine;

import dev.mortise.lock.TestAccess;
import dev.mortise.lock.VirtualTime;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.Semaphore;
import org.jspecify.annotations.Nullable;

/**
 * Runs blocking code concurrently and repeatably in virtual time. Each actor is a thread, but only one thread runs at
 * a time: the test's, which moves the clock, or the actor that an event has resumed.
 */
public final class Actors extends Workers {
    public interface Task {
        void run() throws Exception;
    }

    /** Unwinds an actor that is still waiting when the simulation ends. */
    private static final class Stopped extends Error {}

    /** Whether each asynchronous call runs as an actor, so that it can wait in the store. */
    public boolean workersMayBlock;

    private final VirtualTime time;
    private final Workers events;
    private final List<Actor> actors = new ArrayList<>();
    private final ThreadLocal<Actor> current = new ThreadLocal<>();
    private final Semaphore parked = new Semaphore(0);
    private @Nullable Throwable failure;
    private boolean stopping;

    public Actors(VirtualTime time) {
        this.time = time;
        events = Workers.in(time, TestAccess.API);
    }

    public final class Actor {
        private final Semaphore resumed = new Semaphore(0);
        private final Thread thread;
        private boolean finished;
        private boolean interrupted;

        private Actor(Task task) {
            thread = new Thread(() -> {
                current.set(this);
                try {
                    task.run();
                } catch (Throwable e) {
                    failure = failure == null && !stopping ? e : failure;
                } finally {
                    finished = true;
                    parked.release();
                }
            });
            thread.setDaemon(true);
        }

        public boolean isFinished() {
            return finished;
        }

        public void interrupt() {
            interrupted = true;
            wake();
        }

        private void wake() {
            time.schedule(Duration.ZERO, this::resume);
        }

        private void resume() {
            if (!finished) {
                if (thread.getState() == Thread.State.NEW) {
                    thread.start();
                } else {
                    resumed.release();
                }
                parked.acquireUninterruptibly();
            }
        }

        private void park() {
            if (!stopping) {
                parked.release();
                resumed.acquireUninterruptibly();
            }
            if (stopping) {
                throw new Stopped();
            }
            if (interrupted) {
                interrupted = false;
                thread.interrupt();
            }
        }
    }

    private static final class Mailbox implements CallerExecutor {
        private final Queue<Runnable> tasks = new ArrayDeque<>();
        private final Actor actor;

        Mailbox(Actor actor) {
            this.actor = actor;
        }

        @Override
        public boolean isCallingThread() {
            return true;
        }

        @Override
        public void execute(Runnable task) {
            tasks.add(task);
            actor.wake();
        }

        @Override
        public void await(CompletableFuture<?> done) throws InterruptedException {
            done.whenComplete((value, error) -> actor.wake());
            while (!done.isDone()) {
                if (Thread.interrupted()) {
                    throw new InterruptedException();
                }
                if (tasks.isEmpty()) {
                    actor.park();
                } else {
                    tasks.remove().run();
                }
            }
        }
    }

    public Actor spawn(Task task) {
        Actor actor = new Actor(task);
        actors.add(actor);
        actor.wake();
        return actor;
    }

    public boolean isActor() {
        return current.get() != null;
    }

    public CompletableFuture<Void> after(long millis) {
        CompletableFuture<Void> due = new CompletableFuture<>();
        time.schedule(Duration.ofMillis(millis), () -> due.complete(null));
        return due;
    }

    public void sleep(long millis) throws InterruptedException {
        here().await(after(millis));
    }

    /** Moves the clock, and throws what an actor has thrown. */
    public void advance(long millis) {
        time.advance(Duration.ofMillis(millis));
        if (failure != null) {
            throw new AssertionError(failure.getMessage(), failure);
        }
    }

    /** Moves the clock until all actors have finished. Returns false if they have not within the limit. */
    public boolean finishWithin(long millis) {
        for (long waited = 0; waited < millis && !allFinished(); waited += 100) {
            advance(100);
        }
        return allFinished();
    }

    private boolean allFinished() {
        return actors.stream().allMatch(Actor::isFinished);
    }

    public void stop() {
        stopping = true;
        List.copyOf(actors).forEach(Actor::resume);
    }

    @Override
    public CallerExecutor here() {
        return isActor() ? new Mailbox(current.get()) : events.here();
    }

    @Override
    Executor renewals() {
        return events.renewals();
    }

    @Override
    Executor undos() {
        return events.undos();
    }

    @Override
    public Executor waiting() {
        return workersMayBlock ? task -> spawn(task::run) : events.waiting();
    }

    @Override
    void close() {}
}
