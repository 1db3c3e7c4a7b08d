package dev.mortise.lock.redlock;

import dev.mortise.lock.redlock.Node.Memory;
import dev.mortise.lock.redlock.Node.Vote;
import java.util.concurrent.Future;
import org.jspecify.annotations.Nullable;

/**
 * Tracks which servers vote, and passes what their responses reveal to {@link TokenSource} and {@link Recovery}.
 * Thread-safe.
 */
final class ServerHealth {
    /** A bit for each server that did not vote when it was last asked. While there is one, all are asked at once. */
    private volatile int doubted;

    private final TokenSource tokens;
    private final Recovery recovery;

    ServerHealth(TokenSource tokens, Recovery recovery) {
        this.tokens = tokens;
        this.recovery = recovery;
    }

    boolean allVote() {
        return doubted == 0;
    }

    void learn(int node, Vote vote) {
        switch (vote.answer()) {
            case HELD, STALE, NOT_READY -> tokens.see(vote.fence());
            case TOO_FAR -> {
                tokens.see(vote.fence());
                tokens.distrustWallClock();
            }
            case NO_MEMORY -> lost(node, vote.detail());
            // An accepted token counts only once granted. Otherwise it would be proposed again to servers that find it
            // too far ahead.
            case OK, MINE, OTHER_TERMS -> {}
        }
    }

    void lost(int node, String mark) {
        Future<?> unused = recovery.sighted(node, mark);
    }

    void doubt(int node, boolean is) {
        int bit = 1 << node;
        if (((doubted & bit) != 0) != is) {
            synchronized (this) {
                doubted = is ? doubted | bit : doubted & ~bit;
            }
        }
    }

    void looked(int node, @Nullable Memory memory) {
        String mark = memory == null ? null : memory.mark();
        if (mark != null) {
            lost(node, mark);
        }
        if (memory == null || mark != null) {
            doubt(node, true); // Until it votes.
        }
    }
}
