package dev.mortise.lock.internal;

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
}
