package dev.mortise.lock.redlock.internal.protocol;

import dev.mortise.lock.redlock.internal.protocol.Node.Renewed;
import java.util.HashMap;
import java.util.Map;
import java.util.stream.IntStream;

/** Counts, for each claim of a batch, the servers that have it and those that lack it. Not thread-safe. */
final class Confirmations {
    /** For each generation, how many servers have each claim. */
    private final Map<Long, int[]> present = new HashMap<>();

    private final int[] absent;
    private final Quorum quorum;

    Confirmations(Quorum quorum, int claims) {
        this.quorum = quorum;
        absent = new int[claims];
    }

    /**
     * Counts one server's response. A server that has lost its state reports no claims, and so counts neither as having
     * a claim nor as lacking it: it may still have the keys, and rejoin.
     */
    void add(Renewed response) {
        int[] counts = present.computeIfAbsent(response.generation(), any -> new int[absent.length]);
        for (int i = 0; i < response.live().size(); i++) {
            (response.live().get(i) ? counts : absent)[i]++;
        }
    }

    boolean isConfirmed(int claim) {
        return present.values().stream().anyMatch(counts -> counts[claim] >= quorum.majority());
    }

    /** Whether a majority can no longer confirm the claim. */
    boolean isDenied(int claim) {
        return absent[claim] > quorum.size() - quorum.majority();
    }

    boolean areAllDecided() {
        return IntStream.range(0, absent.length).allMatch(claim -> isConfirmed(claim) || isDenied(claim));
    }
}
