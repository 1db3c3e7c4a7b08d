package dev.mortise.lock.tck.internal.model;

import static dev.mortise.lock.tck.internal.model.CheckContext.ms;

import dev.mortise.lock.tck.internal.model.Event.Op;
import dev.mortise.lock.tck.internal.model.Event.Outcome;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;

/** Checks that the protected resource lost no update (rule 5.6). */
final class ResourceChecks {
    private final CheckContext context;

    ResourceChecks(CheckContext context) {
        this.context = context;
    }

    /**
     * Each version is written once, so the versions must form a chain. An update was lost if two writes were based on
     * the same version, or if a read returned a version that had already been replaced. A write without a response
     * counts as done if its version was read.
     */
    void check() {
        Set<String> read = new HashSet<>();
        for (Event e : context.events) {
            if (e.op() == Op.READ && e.outcome() == Outcome.DONE) {
                read.add(e.name() + " " + e.value());
            }
        }
        Map<String, Event> writesByBase = new HashMap<>();
        Set<String> seen = new HashSet<>();
        for (Event e : context.events) {
            boolean done = e.outcome() == Outcome.DONE
                    || (e.outcome() == Outcome.UNKNOWN && read.contains(e.name() + " " + e.value()));
            if (e.op() == Op.WRITE && done) {
                context.tried(Rule.R5_6);
                Event other = writesByBase.putIfAbsent(e.name() + " " + e.since(), e);
                if (other != null && seen.add(e.name())) {
                    context.report(
                            Rule.R5_6,
                            "the write with token " + e.token() + " was based on version " + e.since()
                                    + ", as was version " + other.value() + " with token " + other.token()
                                    + ": one of the two updates is lost");
                }
            }
        }
        checkReads(writesByBase, seen);
    }

    private void checkReads(Map<String, Event> writesByBase, Set<String> seen) {
        for (Event e : context.events) {
            if (e.op() == Op.READ && e.outcome() == Outcome.DONE) {
                Event next = writesByBase.get(e.name() + " " + e.value());
                if (next != null && next.outcome() == Outcome.DONE) {
                    context.tried(Rule.R5_6);
                    if (next.returned() < e.invoked() && seen.add(e.name())) {
                        context.report(
                                Rule.R5_6,
                                "the read with token " + e.token() + " returned version " + e.value() + ", "
                                        + ms(e.invoked() - next.returned()) + " after version " + next.value()
                                        + " with token " + next.token() + " had been written");
                    }
                }
            }
        }
    }
}
