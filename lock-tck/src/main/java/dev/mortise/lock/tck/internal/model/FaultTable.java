package dev.mortise.lock.tck.internal.model;

import dev.mortise.lock.spi.Consistency;
import dev.mortise.lock.spi.Guarantees;
import dev.mortise.lock.spi.StoreEvent;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * Decides which rules apply to a history with faults, and under which rule of chapter 6 a violation is reported. A rule
 * without a row assumes a healthy store.
 */
public final class FaultTable {
    /** What the backend must declare to survive every event in the history. */
    private enum Declared {
        NOTHING,
        EXCLUSION,
        TOKENS,
        BOTH
    }

    private enum Where {
        EVERYWHERE,
        /**
         * The row applies only in a {@code FaultRun}, which injects one fault, records each SPI call, and allows time
         * for recovery.
         */
        ONE_FAULT
    }

    private record Row(Rule reportedAs, Declared needs, Where where, Set<Rule> rules) {}

    private static final List<Row> ROWS = List.of(
            row(Rule.R6_2, Declared.EXCLUSION, Where.EVERYWHERE, Rule.R1_1),
            row(Rule.R6_3, Declared.TOKENS, Where.EVERYWHERE, Rule.R5_1, Rule.R5_2),
            row(Rule.R6_3, Declared.TOKENS, Where.ONE_FAULT, Rule.R5_4, Rule.R5_5),
            // Overlapping holders have no order of holding.
            row(Rule.R6_3, Declared.BOTH, Where.EVERYWHERE, Rule.R5_3),
            row(Rule.R6_4, Declared.NOTHING, Where.EVERYWHERE, Rule.R6_4),
            row(Rule.R6_4, Declared.NOTHING, Where.ONE_FAULT, Rule.R1_2, Rule.R2_4, Rule.R3_1, Rule.R3_4),
            row(Rule.R6_4, Declared.NOTHING, Where.ONE_FAULT, Rule.R4_4, Rule.R7_6, Rule.C7_1),
            row(Rule.R6_5, Declared.NOTHING, Where.EVERYWHERE, Rule.R6_5),
            row(Rule.R6_5, Declared.NOTHING, Where.ONE_FAULT, Rule.R0_4),
            row(Rule.R6_7, Declared.TOKENS, Where.EVERYWHERE, Rule.R5_6),
            row(Rule.R6_8, Declared.NOTHING, Where.EVERYWHERE, Rule.R6_8),
            row(Rule.R6_8, Declared.NOTHING, Where.ONE_FAULT, Rule.R3_3));

    private FaultTable() {}

    private static Row row(Rule reportedAs, Declared needs, Where where, Rule... rules) {
        return new Row(reportedAs, needs, where, Set.of(rules));
    }

    /** The rule to report for a violation in a {@code FaultRun}, or null if the violation is allowed. */
    public static @Nullable Rule underOneFault(Rule broken, Set<StoreEvent> events, Guarantees declared) {
        Row row = applicable(broken, events, declared);
        return row == null ? null : row.reportedAs;
    }

    /**
     * The rule to report for a violation in a schedule of client processes, which has any number of faults, or null if
     * the violation is allowed.
     */
    public static @Nullable Rule inSchedule(Rule broken, Set<StoreEvent> events, Guarantees declared) {
        if (events.isEmpty()) {
            // Without a store event, each rule applies as on a healthy store. But C7.1 is a rule for the client,
            // not for a backend. If it is broken, an acquire without a response has left a claim that blocks the
            // other clients, so report rule 6.4.
            return broken == Rule.C7_1 ? Rule.R6_4 : broken;
        }
        if (broken == Rule.R6_4 && events.contains(StoreEvent.STORE_CLOCK_STEP)) {
            // A lease granted while the clock was ahead may last that much longer.
            return null;
        }
        Row row = applicable(broken, events, declared);
        return row == null || row.where == Where.ONE_FAULT ? null : row.reportedAs;
    }

    private static @Nullable Row applicable(Rule broken, Set<StoreEvent> events, Guarantees declared) {
        boolean exclusion = declared.exclusionSurvives().containsAll(events);
        boolean tokens = declared.tokensSurvive().containsAll(events) && !losesDataAndClock(events, declared);
        return ROWS.stream()
                .filter(row -> row.rules.contains(broken))
                .filter(row -> switch (row.needs) {
                    case NOTHING -> true;
                    case EXCLUSION -> exclusion;
                    case TOKENS -> tokens;
                    case BOTH -> exclusion && tokens;
                })
                .findFirst()
                .orElse(null);
    }

    /** After a loss of data only the clock makes tokens grow, so surviving each event does not imply surviving both. */
    private static boolean losesDataAndClock(Set<StoreEvent> events, Guarantees declared) {
        return events.contains(StoreEvent.STORE_CLOCK_STEP)
                && events.stream().anyMatch(event -> mayLoseData(event, declared));
    }

    private static boolean mayLoseData(StoreEvent event, Guarantees declared) {
        return switch (event) {
            case RESTART_WITHOUT_DATA -> true;
            case FAILOVER -> declared.consistency() == Consistency.BEST_EFFORT;
            // A crash that can lose a grant can lose its token too.
            case STORE_RESTART -> !declared.exclusionSurvives().contains(event);
            default -> false;
        };
    }
}
