package dev.mortise.lock.internal;

import java.time.Duration;
import java.time.Instant;

/**
 * The option {@code token-epoch} fills the top bits of each token, so that every token of a later epoch is larger than
 * every token of an earlier one, whichever store issued it.
 */
public final class TokenEpochs {
    public static final int LAST = 127;

    /** Leaves room for tokens from a microsecond clock until the year 2540. */
    private static final int SHIFT = 56;

    private TokenEpochs() {}

    /** What the epoch adds to each token. */
    public static long base(int epoch) {
        return (long) epoch << SHIFT;
    }

    public static int epochOf(long token) {
        return (int) (token >> SHIFT);
    }

    public static long withoutEpoch(long token) {
        return token - base(epochOf(token));
    }

    /** The largest token that fits below the epoch's bits. Epoch 0 has none, and so no such limit. */
    public static long capacity(int epoch) {
        return epoch == 0 ? Long.MAX_VALUE : base(1) - 1;
    }

    /** The message of a fence that refuses a token. */
    public static String describeStale(String resource, long token, long newest) {
        return "token " + token + " for " + resource + " is stale: the resource has seen token " + newest + "; "
                + cause(token, newest);
    }

    /** Redlock's tokens are a day ahead of those from a clock, which has 4,000 of them in a millisecond. */
    private static boolean isAheadOfClock(long token) {
        return withoutEpoch(token) / 4000
                > Instant.now().plus(Duration.ofHours(1)).toEpochMilli();
    }

    private static String cause(long token, long newest) {
        int epoch = epochOf(newest);
        if (epochOf(token) < epoch) {
            return "the locks have moved to another store, whose clients set token-epoch=" + epoch
                    + ": this lease is from an earlier store, or its client lacks that option";
        }
        // One store's tokens do not grow a thousandfold while a holder is late.
        return withoutEpoch(newest) / 1000 > withoutEpoch(token) || (isAheadOfClock(newest) && !isAheadOfClock(token))
                ? "the two are so far apart that the locks have probably moved to another store, or the store lost its data;"
                        + " if so, stop the old clients, and set token-epoch=" + (epoch + 1)
                        + " in the new ones (docs/operation.md)"
                : "another owner has since acquired the lock, as after a long pause of this process. The fence has kept this"
                        + " late work out, and nothing needs repair. Only if new leases fail too, see Changing stores in"
                        + " docs/operation.md";
    }
}
