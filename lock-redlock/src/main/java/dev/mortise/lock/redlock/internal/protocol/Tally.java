package dev.mortise.lock.redlock.internal.protocol;

import dev.mortise.lock.redlock.internal.protocol.Node.Answer;
import dev.mortise.lock.redlock.internal.protocol.Node.Vote;
import java.util.Arrays;
import java.util.HashMap;
import java.util.Map;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * The votes of one round so far. Only servers of the same membership generation can form a majority. The tally
 * therefore counts the generation with the most votes, which is the closest to one, and ignores the others.
 */
final class Tally {
    /** The number of servers at which the owner already has a key, by token. */
    private final Map<Long, Integer> mine = new HashMap<>(4);

    /** The number of servers at which a rival has a key, by "OWNER TOKEN". */
    private final Map<String, Integer> rivals = new HashMap<>(4);

    private final long generation;
    private final long[] rests;
    private int knownRests;
    private int ok;
    private int held;
    private int behind;
    private int garbage;
    private boolean tokenTooFarAhead;

    /**
     * Counts the votes.
     *
     * @param withdrawn the owner's own keys up to this token do not count
     * @param isGarbage tests whether this client has released an owner
     */
    Tally(@Nullable Vote[] votes, long withdrawn, Predicate<String> isGarbage) {
        rests = new long[votes.length];
        generation = mostFrequentGeneration(votes);
        for (Vote vote : votes) {
            if (vote != null && vote.generation() == generation) {
                count(vote, withdrawn, isGarbage);
            }
        }
    }

    private static long mostFrequentGeneration(@Nullable Vote[] votes) {
        long best = 0;
        int most = 0;
        for (Vote one : votes) {
            int same = 0;
            for (Vote other : votes) {
                if (one != null && other != null && other.answer().votes() && other.generation() == one.generation()) {
                    same++;
                }
            }
            if (one != null && same > most) {
                most = same;
                best = one.generation();
            }
        }
        return best;
    }

    private void count(Vote vote, long withdrawn, Predicate<String> isGarbage) {
        switch (vote.answer()) {
            case OK -> ok++;
            case MINE -> {
                if (vote.fence() > withdrawn) {
                    mine.merge(vote.fence(), 1, Integer::sum);
                } else {
                    behind++;
                }
            }
            case HELD -> {
                if (isGarbage.test(holder(vote))) {
                    garbage++;
                } else {
                    held++;
                    rivals.merge(vote.detail(), 1, Integer::sum);
                }
            }
            case STALE, TOO_FAR -> behind++;
            case NOT_READY, NO_MEMORY, OTHER_TERMS -> {}
        }
        tokenTooFarAhead |= vote.answer() == Answer.TOO_FAR;
        if (vote.answer().votes() && vote.answer() != Answer.TOO_FAR && vote.restMillis() >= 0) {
            rests[knownRests++] = vote.restMillis();
        }
    }

    /** The owner named by a {@code HELD} vote. */
    static String holder(Vote vote) {
        return vote.detail().substring(0, Math.max(0, vote.detail().indexOf(' ')));
    }

    /** Whether the vote does not count, because it is of another generation. */
    boolean isStray(@Nullable Vote vote) {
        return vote != null && vote.answer().votes() && vote.generation() != generation;
    }

    int ok() {
        return ok;
    }

    /** The number of servers at which a rival has a key. */
    int held() {
        return held;
    }

    /** The number of servers that would accept another token. */
    int behind() {
        return behind;
    }

    /** The number of servers at which a released owner of this client still has a key. */
    int garbage() {
        return garbage;
    }

    int voters() {
        return ok + held + behind + garbage;
    }

    boolean tokenTooFarAhead() {
        return tokenTooFarAhead;
    }

    /** Returns the owner's token that most servers have, and the number of those servers; null if there is none. */
    Map.@Nullable Entry<Long, Integer> mine() {
        return mine.entrySet().stream().max(Map.Entry.comparingByValue()).orElse(null);
    }

    Map<String, Integer> rivals() {
        return rivals;
    }

    /** Returns the milliseconds until this many servers are free, unless the holder renews; -1 if unknown. */
    long rest(int servers) {
        return knownRests < servers
                ? -1
                : Arrays.stream(rests, 0, knownRests).sorted().toArray()[servers - 1];
    }
}
