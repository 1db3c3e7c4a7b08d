package dev.mortise.lock.tck;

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
        for (ClaimState life : granted) {
            context.tried(Rule.R5_1);
            ClaimState other = owners.put(life.token, life);
            if (other != null) {
                context.find(Rule.R5_1, life + " and " + other + " have the same token");
                free(other, life);
            }
        }
        List<ClaimState> byCall = new ArrayList<>(granted);
        byCall.sort(Comparator.comparingLong(l -> l.first.invoked()));
        List<ClaimState> byAnswer = new ArrayList<>(granted);
        byAnswer.sort(Comparator.comparingLong(l -> l.answered));
        ClaimState largest = null;
        int next = 0;
        for (ClaimState life : byCall) {
            while (next < byAnswer.size() && byAnswer.get(next).answered < life.first.invoked()) {
                ClaimState answered = byAnswer.get(next++);
                if (largest == null || answered.token > largest.token) {
                    largest = answered;
                }
            }
            if (largest != null) {
                context.tried(Rule.R5_2);
                if (largest.possibleEnd < life.first.invoked()) {
                    context.tried(Rule.R5_5);
                }
                if (life.token <= largest.token) {
                    context.find(
                            Rule.R5_2,
                            life + " was requested after " + largest
                                    + " had been granted, but its token is not larger");
                    free(largest, life);
                }
            }
        }
    }

    private void free(ClaimState before, ClaimState after) {
        if (before.possibleEnd < after.first.invoked()) {
            context.find(
                    Rule.R5_5,
                    after + " was granted after the lock had been free, and its token is not larger than that of "
                            + before);
        }
    }
}
