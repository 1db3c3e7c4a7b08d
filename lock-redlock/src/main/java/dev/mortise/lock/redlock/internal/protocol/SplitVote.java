package dev.mortise.lock.redlock.internal.protocol;

import static dev.mortise.lock.redlock.internal.protocol.Quorum.MILLI;

import java.util.HashMap;
import java.util.Map;
import java.util.SplittableRandom;

/** Decides whether one attempt retries when no owner has a majority, and after what pause. Not thread-safe. */
final class SplitVote {
    /**
     * How long a rival's key must stay unchanged before this attempt stops retrying because of it. A rival that is
     * itself retrying after a split vote changes its token sooner, so a key that lasts this long belongs to a holder or
     * a crashed client.
     */
    private static final long LASTING_NANOS = 100 * MILLI;

    private static final long FIRST_PAUSE_NANOS = 20 * MILLI;

    private final Map<String, Long> firstSeen = new HashMap<>(4);
    private final SplittableRandom random;
    private final long budget;
    private int retries;

    /** The owner seeds the jitter, so that simulations are repeatable. */
    SplitVote(String owner, long budget) {
        random = new SplittableRandom(owner.hashCode());
        this.budget = budget;
    }

    /**
     * Whether to withdraw and retry. Half of the budget is reserved for the last round.
     *
     * @param elapsed nanoseconds since the attempt began
     * @param roundTime nanoseconds since this round began
     */
    boolean isWorthRetrying(Tally tally, long elapsed, long roundTime) {
        boolean passing = tally.held() == 0 || tally.garbage() > 0;
        for (String rival : tally.rivals().keySet()) {
            passing |=
                    elapsed - firstSeen.computeIfAbsent(rival, any -> elapsed) < Math.max(LASTING_NANOS, 4 * roundTime);
        }
        return passing && !tally.tokenTooFarAhead() && elapsed < budget / 2;
    }

    long nextPause(long roundTime) {
        long longest = Math.max(FIRST_PAUSE_NANOS, 4 * roundTime) << Math.min(retries++, 8);
        return 1 + random.nextLong(Math.max(1, Math.min(longest, budget / 4)));
    }
}
