package dev.mortise.lock.tck.internal.model;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** Checks that the tokens of one name are unique and increase. */
final class TokenChecks {
    private final CheckContext context;

    TokenChecks(CheckContext context) {
        this.context = context;
    }

    void check(List<ClaimState> all) {
        List<ClaimState> granted = all.stream().filter(l -> l.granted).toList();
        Map<Long, ClaimState> owners = new HashMap<>();
        for (ClaimState claim : granted) {
            context.current = claim.first;
            context.tried(Rule.R5_1);
            ClaimState other = owners.put(claim.token, claim);
            if (other != null) {
                context.report(Rule.R5_1, claim + " and " + other + " have the same token");
                checkAfterFreePeriod(other, claim);
            }
        }
        List<ClaimState> byCall = new ArrayList<>(granted);
        byCall.sort(Comparator.comparingLong(l -> l.first.invoked()));
        List<ClaimState> byResponse = new ArrayList<>(granted);
        byResponse.sort(Comparator.comparingLong(l -> l.answered));
        ClaimState largest = null;
        int next = 0;
        for (ClaimState claim : byCall) {
            context.current = claim.first;
            while (next < byResponse.size() && byResponse.get(next).answered < claim.first.invoked()) {
                ClaimState answered = byResponse.get(next++);
                if (largest == null || answered.token > largest.token) {
                    largest = answered;
                }
            }
            if (largest != null) {
                context.tried(Rule.R5_2);
                if (largest.possibleEnd < claim.first.invoked()) {
                    context.tried(Rule.R5_5);
                }
                if (claim.token <= largest.token) {
                    context.report(
                            Rule.R5_2,
                            claim + " was requested after " + largest
                                    + " had been granted, but its token is not larger");
                    checkAfterFreePeriod(largest, claim);
                }
            }
        }
    }

    private void checkAfterFreePeriod(ClaimState before, ClaimState after) {
        if (before.possibleEnd < after.first.invoked()) {
            context.report(
                    Rule.R5_5,
                    after + " was granted after the lock had been free, and its token is not larger than that of "
                            + before);
        }
    }
}
