package dev.mortise.lock.shedlock;

import dev.mortise.lock.Job;
import dev.mortise.lock.LockStoreException;
import java.lang.System.Logger;
import java.lang.System.Logger.Level;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Future;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import net.javacrumbs.shedlock.core.ClockProvider;
import org.jspecify.annotations.Nullable;

/**
 * Resets the marks of one provider's ended runs. It retries through an outage. After a failed reset it also watches for the
 * mark, because a server of Redlock that was away brings it back. Thread-safe.
 */
final class MarkResets {
    private static final Logger LOG = System.getLogger("dev.mortise.lock");
    private static final long RETRY_MILLIS = 1000;

    /** Follows each retry that has not settled its task, so all tasks together make at most 20 of those a second. */
    private static final Duration PACE = Duration.ofMillis(50);

    private final Map<String, Task> tasks = new ConcurrentHashMap<>();
    private final ScheduledExecutorService retries;

    /** {@code retries} has one thread, and no other work. */
    MarkResets(ScheduledExecutorService retries) {
        this.retries = retries;
    }

    /** Makes the first attempt on the caller's thread. */
    void reset(String name, Job marks, RunningMark run) {
        boolean isAdded;
        do {
            isAdded = tasks.computeIfAbsent(name, _ -> new Task(name, marks)).add(run);
        } while (!isAdded);
    }

    /**
     * Lets a firing go ahead of the other tasks' retries. Returns whether the mark was that of an ended run.
     *
     * @param hasLease whether the firing holds the task's lease, so that no later run does
     */
    boolean retryNow(String name, Instant mark, boolean hasLease) {
        Task task = tasks.get(name);
        return task != null && task.retryIfOwn(mark, hasLease);
    }

    /** The ended runs of one name, which share each read. Its monitor keeps a slow reset from following a successful one. */
    private final class Task {
        private final String name;
        private final Job marks;
        private final List<RunningMark> runs = new ArrayList<>();
        private long pauseMillis = RETRY_MILLIS;
        private @Nullable Future<?> next;
        private boolean isSettled;

        /** Whether a reset has failed. Redlock's does while one server is away. */
        private boolean mayReturn;

        /** Whether a run's mark was in the store, and no reset can have reached it since. */
        private boolean remains;

        Task(String name, Job marks) {
            this.name = name;
            this.marks = marks;
        }

        /** Returns false if this object has left the map. */
        synchronized boolean add(RunningMark run) {
            if (isSettled) {
                return false;
            }
            runs.add(run);
            remains |= run.wasSet();
            pauseMillis = RETRY_MILLIS;
            attempt(/* hasLease= */ false);
            return true;
        }

        synchronized boolean retryIfOwn(Instant mark, boolean hasLease) {
            boolean isOwn = isOwn(mark);
            if (isOwn) {
                attempt(hasLease);
            }
            return isOwn;
        }

        private void retry() {
            if (!attempt(/* hasLease= */ false)) {
                try {
                    Thread.sleep(PACE);
                } catch (InterruptedException e) {
                    Thread.currentThread().interrupt();
                }
            }
        }

        /** Returns whether the task is settled, and otherwise schedules its only retry. */
        private synchronized boolean attempt(boolean hasLease) {
            if (next != null) {
                next.cancel(false);
            }
            runs.removeIf(RunningMark::hasExpired);
            isSettled = isSettled || runs.isEmpty() || tryReset(hasLease);
            if (isSettled) {
                tasks.remove(name, this);
            } else {
                next = retries.schedule(this::retry, pauseMillis, TimeUnit.MILLISECONDS);
            }
            return isSettled;
        }

        /** It resets only a mark that it sees, because a blind reset could erase that of a run that is just beginning. */
        private boolean tryReset(boolean hasLease) {
            try {
                // A mark in the past keeps nobody out, so a run could begin between this read and the reset.
                remains = marks.mark()
                        .filter(ClockProvider.now()::isBefore)
                        .filter(this::isOwn)
                        .isPresent();
                if (remains) {
                    if (!hasLease && runs.getLast().hasSuccessor()) {
                        return false;
                    }
                    resetSeenMark();
                    return true;
                }
                pauseMillis += pauseMillis / 10;
                return !mayReturn;
            } catch (LockStoreException e) {
                LOG.log(Level.DEBUG, "the unlock of a ShedLock task is retried", e);
                pauseMillis = RETRY_MILLIS;
                return false;
            } catch (IllegalStateException e) {
                LOG.log(
                        remains ? Level.WARNING : Level.DEBUG,
                        "a ShedLock task " + (remains ? "stays" : "can stay")
                                + " locked until its lockAtMostFor, by the mark of " + marks + ": "
                                + e.getMessage());
                return true;
            }
        }

        private void resetSeenMark() {
            try {
                marks.resetMark();
            } catch (LockStoreException e) {
                mayReturn = true;
                remains = !e.mayHaveTakenEffect();
                throw e;
            }
        }

        private boolean isOwn(Instant mark) {
            return runs.stream().anyMatch(run -> run.isOwn(mark));
        }
    }
}
