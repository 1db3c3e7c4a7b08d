package dev.mortise.lock.redlock;

import static dev.mortise.lock.redlock.Quorum.MILLI;

import dev.mortise.lock.internal.StoreFailure;
import dev.mortise.lock.redlock.Node.Memory;
import dev.mortise.lock.redlock.Node.Terms;
import java.util.ArrayList;
import java.util.List;
import java.util.StringJoiner;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/** Checks a deployment when a client connects, and initialises one in which no server has data. Thread-safe. */
final class Bootstrap {
    /** How often to recheck servers that another client may be initialising. */
    private static final int LOOKS = 3;

    private boolean initialising;
    private final Quorum quorum;
    private final TokenSource tokens;
    private final ServerHealth health;
    private final boolean termsGiven;

    Bootstrap(Quorum quorum, TokenSource tokens, ServerHealth health, boolean termsGiven) {
        this.quorum = quorum;
        this.tokens = tokens;
        this.health = health;
        this.termsGiven = termsGiven;
    }

    /**
     * Reads the servers' state. Initialising a new deployment takes one longest lease, because it looks the same as
     * one that was flushed while locks were held.
     */
    CompletableFuture<Void> start() {
        return quorum.memories(-1, quorum.size() + 1).thenCompose(found -> {
            Tally tally = new Tally(found);
            if (tally.answers < quorum.majority()) {
                return CompletableFuture.failedFuture(tally.unavailable(
                        tally.answers + " of " + quorum.size() + " servers answered, no majority",
                        "check that the servers run and can be reached"));
            }
            // Needed even if no server has data: it records when each loss was first seen.
            StoreFailure differ = agree(tally);
            if (differ != null) {
                return CompletableFuture.failedFuture(differ);
            }
            return tally.lost == quorum.size()
                    ? initialise()
                    : remembered(
                            tally,
                            LOOKS,
                            few -> few.unavailable(
                                    "only " + few.remember + " of " + quorum.size()
                                            + " servers remember, and a majority cannot be mended by itself",
                                    few.remember == 0
                                            ? "a new deployment is initialised when all servers can be reached; or run: mortise init"
                                            : "if they have lost their data for good, run: mortise init"));
        });
    }

    /**
     * Completes when enough servers have data. Otherwise rechecks after a node timeout, because an initialisation may
     * be in progress.
     */
    private CompletableFuture<Void> remembered(Tally tally, int looks, Function<Tally, StoreFailure> few) {
        StoreFailure differ = agree(tally);
        if (differ != null) {
            return CompletableFuture.failedFuture(differ);
        }
        if (tally.remember >= quorum.readers()) {
            return CompletableFuture.completedFuture(null);
        }
        return looks == 0
                ? CompletableFuture.failedFuture(few.apply(tally))
                : quorum.later(quorum.nodeTimeout())
                        .thenCompose(x -> quorum.memories(-1, quorum.size() + 1))
                        .thenCompose(found -> remembered(new Tally(found), looks - 1, few));
    }

    /** Adopts the stored terms and the highest token. Returns a failure if the terms conflict. */
    private @Nullable StoreFailure agree(Tally tally) {
        Terms common = tally.stored;
        if (tally.differ) {
            return tally.unavailable(
                    "the servers are of different deployments or formats",
                    "let all servers and clients have the same version, attempt and longest lease");
        }
        if (common != null) {
            if (termsGiven && !common.equals(quorum.terms())) {
                return tally.unavailable(
                        "this client is configured for " + quorum.terms() + ", and the deployment is of " + common,
                        "configure all clients alike, or leave these options out");
            }
            quorum.adoptTerms(common);
        }
        if (tally.high > 0) {
            tokens.see(tally.high);
        }
        for (int i = 0; i < quorum.size(); i++) {
            health.looked(i, tally.found.get(i) instanceof Memory memory ? memory : null);
        }
        return null;
    }

    private final class Tally {
        private final List<Object> found;
        private int answers;
        private int lost;
        private int remember;
        private long high;
        private long clock;

        /** Microseconds until the latest data loss is one longest lease old. */
        private long wait;

        private @Nullable Terms stored;
        private boolean differ;

        Tally(List<Object> found) {
            this.found = found;
            for (Object each : found) {
                if (each instanceof Memory memory) {
                    answers++;
                    clock = Math.max(clock, memory.nowMicros());
                    if (memory.lost()) {
                        lost++;
                        // If the clock was set back since the mark, count from now.
                        long from = Math.min(memory.markAtMicros(), memory.nowMicros());
                        wait = Math.max(wait, from + quorum.terms().longestMillis() * 1000 - memory.nowMicros());
                    } else {
                        remember++;
                        high = Math.max(high, memory.high());
                        Terms its = memory.terms();
                        differ |= its == null || (stored != null && !stored.equals(its));
                        stored = its;
                    }
                }
            }
        }

        StoreFailure unavailable(String what, String advice) {
            StringJoiner all = new StringJoiner("; ", what + " (", ")");
            for (int i = 0; i < quorum.size(); i++) {
                Object each = found.get(i);
                all.add(quorum.node(i).name() + ": "
                        + (each instanceof Memory memory
                                ? memory.lost() ? "has no memory" : String.valueOf(memory.terms())
                                : String.valueOf(each)));
            }
            return new StoreFailure(all.toString(), advice, false, null);
        }

        boolean sameMarks(Tally other) {
            for (int i = 0; i < quorum.size(); i++) {
                if (!(found.get(i) instanceof Memory a && other.found.get(i) instanceof Memory b)
                        || a.mark() == null
                        || !a.mark().equals(b.mark())) {
                    return false;
                }
            }
            return true;
        }
    }

    /** In the background, when all servers seem to have lost their memory. */
    void initialiseAgain() {
        synchronized (this) {
            if (initialising || quorum.isClosed()) {
                return;
            }
            initialising = true;
        }
        quorum.then(initialise(), (done, failure) -> {
            synchronized (this) {
                initialising = false;
            }
            if (failure != null) {
                quorum.log("not initialised: " + Failures.cause(failure).getMessage());
            }
        });
    }

    private CompletableFuture<Void> initialise() {
        return quorum.memories(-1, quorum.size() + 1).thenCompose(found -> {
            Tally first = new Tally(found);
            if (first.lost < quorum.size()) {
                return begunByAnother(first);
            }
            long wait = first.wait * 1000 + Quorum.margin(quorum.terms().longestMillis());
            quorum.log("no server remembers: a new deployment, or all have lost their data. Locks may still be held, so"
                    + " that it begins in " + Math.max(0, wait / MILLI)
                    + " ms, a longest lease after that was first seen");
            return initialise(first, wait);
        });
    }

    private CompletableFuture<Void> initialise(Tally first, long wait) {
        return quorum.later(wait)
                .thenCompose(x -> quorum.memories(-1, quorum.size() + 1))
                .thenCompose(found -> {
                    Tally second = new Tally(found);
                    // Unchanged marks prove that, between the two reads, no server had data.
                    if (!second.sameMarks(first)) {
                        return begunByAnother(second);
                    }
                    // No second wait, whatever the clocks say now: join.lua has one of its own where a clock was set
                    // back.
                    long floor = second.clock + TokenSource.AHEAD_MICROS;
                    return write(second, floor, false).thenCompose(written -> {
                        tokens.see(floor);
                        return quorum.memories(-1, quorum.size() + 1)
                                .thenCompose(after -> remembered(
                                        new Tally(after),
                                        LOOKS,
                                        few -> few.unavailable(
                                                "no majority could be initialised", "run: mortise init")));
                    });
                });
    }

    private CompletableFuture<Void> begunByAnother(Tally found) {
        return remembered(found, LOOKS, few -> few.unavailable("the servers changed meanwhile", "try again"));
    }

    /** Initialises each server without data, and returns the names of those that accepted. */
    private CompletableFuture<List<String>> write(Tally tally, long floor, boolean atOnce) {
        CompletableFuture<List<String>> result = new CompletableFuture<>();
        List<String> written = new ArrayList<>();
        List<CompletableFuture<?>> all = new ArrayList<>();
        for (int i = 0; i < quorum.size(); i++) {
            if (tally.found.get(i) instanceof Memory memory && memory.mark() != null) {
                String name = quorum.node(i).name();
                all.add(quorum.node(i)
                        .join(memory.mark(), quorum.terms(), floor, atOnce)
                        .thenAccept(joined -> {
                            if (joined) {
                                synchronized (written) {
                                    written.add(name);
                                }
                            }
                        }));
            }
        }
        Runnable end = () -> {
            synchronized (written) {
                result.complete(List.copyOf(written));
            }
        };
        Runnable timer = quorum.after(quorum.nodeTimeout(), end);
        quorum.all(all, () -> {
            timer.run();
            end.run();
        });
        return result;
    }

    /**
     * The operator's {@code mortise init}: lets every server without data vote at once. A lock that a majority lost
     * within the last longest lease can then get a second holder, with a larger token.
     *
     * <p>The floor is above every token that a server can have accepted, given the limit on tokens ahead of its clock.
     *
     * @return the servers that were initialised
     */
    CompletableFuture<List<String>> repair() {
        return quorum.memories(-1, quorum.size() + 1).thenCompose(found -> {
            Tally tally = new Tally(found);
            if (tally.answers < quorum.majority()) {
                return CompletableFuture.failedFuture(tally.unavailable(
                        tally.answers + " of " + quorum.size() + " servers answered, no majority",
                        "check that the servers run and can be reached"));
            }
            StoreFailure differ = agree(tally);
            if (differ != null) {
                return CompletableFuture.failedFuture(differ);
            }
            long floor = Math.max(tally.high, tally.clock + TokenSource.AHEAD_MICROS);
            return write(tally, floor, true);
        });
    }
}
