package dev.mortise.lock.tck.internal.model;

import static dev.mortise.lock.tck.internal.model.CheckContext.ms;

import dev.mortise.lock.tck.internal.model.Event.Op;
import dev.mortise.lock.tck.internal.model.Event.Outcome;
import java.util.List;

/** Compares what one read of the holder, or one listing, shows for a name with the claims at that time. */
record ShownChecks(CheckContext context, Event read) {
    void check() {
        if (read.outcome() == Outcome.UNKNOWN) {
            return;
        }
        boolean listing = read.op() == Op.LIST;
        Rule whole = listing ? Rule.R9_8 : Rule.R9_15;
        Rule nothingElse = listing ? Rule.R9_9 : Rule.R9_15;
        String shows = listing ? "a listing shows " : "holder shows ";
        context.tried(whole, nothingElse);
        ClaimState shown = context.claims.get(read.other());
        if (shown != null && shown.possibleEnd < read.invoked()) {
            context.report(
                    nothingElse,
                    shows + shown + ", which had ended " + ms(read.invoked() - shown.possibleEnd) + " earlier");
        }
        for (ClaimState live : context.byName.getOrDefault(read.name(), List.of())) {
            if (!live.granted || live.claimStart > read.invoked() || live.claimEnd <= read.returned()) {
                continue;
            }
            if (live != shown) {
                context.report(whole, shows + (shown == null ? "no claim" : shown) + " while " + live + " is live");
            } else if (read.token() != live.token) {
                context.report(whole, shows + "token " + read.token() + " for " + live);
            } else if (!listing) {
                checkTimes(live);
            }
        }
    }

    private void checkTimes(ClaimState live) {
        long leaseNanos = live.first.leaseNanos();
        if (read.since() > 0 && read.since() + read.late() < leaseNanos) {
            context.report(
                    Rule.R9_15,
                    "holder shows a lease of " + ms(read.since()) + " for " + live + ", which has " + ms(leaseNanos));
        } else if (!isPlausible(live)) {
            context.report(
                    Rule.R9_15,
                    "holder shows " + ms(read.value()) + " left for " + live + ", whose deadline is in "
                            + ms(live.claimEnd - read.returned()));
        }
    }

    /** A store that knows neither the lease nor its remainder reports zero. */
    private boolean isPlausible(ClaimState live) {
        return (read.value() == 0 && read.since() == 0)
                || (read.value() + read.late() >= live.claimEnd - read.returned()
                        && read.value() - read.late()
                                <= context.freedWithin.applyAsLong(Math.max(live.first.leaseNanos(), read.since())));
    }
}
