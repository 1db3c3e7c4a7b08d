package dev.mortise.lock.redlock.internal.protocol;

import dev.mortise.lock.internal.call.Effect;
import dev.mortise.lock.internal.call.StoreFailure;
import dev.mortise.lock.redlock.internal.protocol.Node.Answer;
import dev.mortise.lock.redlock.internal.protocol.Node.Vote;
import java.util.StringJoiner;
import org.jspecify.annotations.Nullable;

/** Turns the last round of a failed {@link Acquisition} into an error that shows each server's response. */
final class FailedRound {
    private FailedRound() {}

    /** For each server, {@code votes} has its vote, or {@code failures} says why it has none, or it has not responded. */
    static StoreFailure explain(
            Quorum quorum,
            @Nullable Vote[] votes,
            @Nullable String[] failures,
            Tally tally,
            String why,
            String advice,
            Effect effect) {
        StringJoiner responses = new StringJoiner("; ", why + " (", ")");
        int refusing = 0;
        for (int i = 0; i < quorum.size(); i++) {
            Vote vote = votes[i];
            responses.add(quorum.node(i).name() + ": " + described(quorum, vote, failures[i])
                    + (tally.isStray(vote) ? ", but is not a member" : ""));
            if (vote == null ? Failures.isPermanent(failures[i]) : vote.answer() == Answer.OTHER_TERMS) {
                refusing++;
            }
        }
        return new StoreFailure(Failures.kind(refusing, quorum.size()), responses.toString(), advice, effect);
    }

    private static String described(Quorum quorum, @Nullable Vote vote, @Nullable String why) {
        if (vote == null) {
            return why == null ? "no answer yet" : why;
        }
        return switch (vote.answer()) {
            case OK -> "agreed";
            case MINE -> "has token " + vote.fence() + " of this owner";
            case HELD -> "held by another owner";
            case STALE -> "has already seen token " + vote.fence();
            case TOO_FAR -> "rejected the token as too far ahead";
            case NOT_READY -> "votes again in " + vote.restMillis() + " ms, after losing its lock state";
            case NO_MEMORY -> "has lost its lock state";
            case OTHER_TERMS -> "belongs to a deployment with " + vote.detail() + ", not " + quorum.terms();
        };
    }
}
