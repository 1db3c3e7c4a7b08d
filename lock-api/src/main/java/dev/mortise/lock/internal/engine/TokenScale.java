package dev.mortise.lock.internal.engine;

import dev.mortise.lock.internal.TokenEpochs;

/**
 * Converts a store's tokens to those of leases.
 *
 * @param turns how many leases one claim may serve
 */
record TokenScale(int turns, int epoch) {
    long leaseToken(long storeToken, int turn) {
        return TokenEpochs.base(epoch) + storeToken * turns + turn;
    }

    /** The largest store token that leaves room for all turns and the epoch. */
    long largestStoreToken() {
        return TokenEpochs.capacity(epoch) / turns;
    }
}
