package dev.mortise.lock.tck.internal.rules;

import dev.mortise.lock.tck.internal.model.Rule;
import dev.mortise.lock.tck.internal.rules.basics.ClockRules;
import dev.mortise.lock.tck.internal.rules.basics.ConnectionTrials;
import dev.mortise.lock.tck.internal.rules.basics.GrantTrials;
import dev.mortise.lock.tck.internal.rules.basics.IdleNames;
import dev.mortise.lock.tck.internal.rules.basics.WaitingTrials;
import dev.mortise.lock.tck.internal.rules.faults.FaultRules;
import dev.mortise.lock.tck.internal.rules.features.DetachTrials;
import dev.mortise.lock.tck.internal.rules.features.ListingTrials;
import dev.mortise.lock.tck.internal.rules.features.MarkTrials;
import dev.mortise.lock.tck.internal.rules.features.RecipeTrials;
import dev.mortise.lock.tck.internal.rules.features.RevokeTrials;
import dev.mortise.lock.tck.internal.rules.outcomes.ConcurrentCalls;
import dev.mortise.lock.tck.internal.rules.outcomes.Heirs;
import dev.mortise.lock.tck.internal.rules.outcomes.LostResponses;
import dev.mortise.lock.tck.internal.rules.outcomes.Resends;
import dev.mortise.lock.tck.internal.rules.routine.NetworkTrials;
import dev.mortise.lock.tck.internal.rules.routine.RestartTrials;
import dev.mortise.lock.tck.internal.run.Trials;
import dev.mortise.lock.tck.internal.scenario.Cuts;
import java.util.EnumSet;
import java.util.List;
import java.util.Set;

/**
 * How one rule is tested.
 *
 * @param trial the rule's dedicated test, if its method has one
 */
public record RuleTest(Method method, Trials.Body trial) {
    /** When and how a rule is tested. The short run has the methods up to {@link #TRIAL}. */
    public enum Method {
        /** The model judges the scenarios. */
        SCENARIOS,
        /** The scenarios, and then the trial. */
        AFTER_SCENARIOS,
        /** The same, and the calls that threw in the scenarios count too. */
        EXCEPTIONS,
        /** The scenarios, and the trial while they wait for their leases. */
        BESIDE_SCENARIOS,
        /** The model judges the {@link Cuts}. */
        CUTS,
        TRIAL,
        FEATURE,
        /** A feature's trial that only waits for leases, and so runs together with the others of its kind. */
        SLOW_FEATURE,
        /** See {@link ClockRules}. */
        CLOCKS,
        /** See {@link IdleNames}. */
        IDLE,
        /** See {@link FaultRules}. */
        FAULTS,
        /** A trial that comes after the faults, and whose failure may be tolerated. */
        ROUTINE,
        /** A rule for the client, which no backend can break. */
        NONE;

        RuleTest with(Trials.Body trial) {
            return new RuleTest(this, trial);
        }

        RuleTest alone() {
            return with(trial -> 0);
        }
    }

    public static boolean isInShortRun(Rule rule) {
        return of(rule).method.compareTo(Method.TRIAL) <= 0;
    }

    /** The rules that are tested by one of these methods. */
    public static Set<Rule> rules(Method... methods) {
        Set<Rule> rules = EnumSet.allOf(Rule.class);
        rules.removeIf(rule -> !List.of(methods).contains(of(rule).method));
        return rules;
    }

    public static RuleTest of(Rule rule) {
        return switch (rule) {
            case R0_1 -> Method.BESIDE_SCENARIOS.with(ConnectionTrials::declaration);
            case R0_2 -> Method.BESIDE_SCENARIOS.with(ConnectionTrials::outlivesClient);
            case R0_3 -> Method.BESIDE_SCENARIOS.with(ConnectionTrials::close);
            case R0_4 -> Method.EXCEPTIONS.with(ConnectionTrials::races);
            case R1_1, R1_2, R1_3, R1_4, R1_5 -> Method.SCENARIOS.alone();
            case R2_1, R2_2, R2_3, R2_4, R2_5, R2_6, R2_7 -> Method.SCENARIOS.alone();
            case R3_1 -> Method.AFTER_SCENARIOS.with(Trials.ignoringFailures(GrantTrials::abandonedHeirs));
            case R3_2, R3_3, R3_4, R3_5, R3_6, R3_7 -> Method.SCENARIOS.alone();
            case R3_8 -> Method.AFTER_SCENARIOS.with(Trials.ignoringFailures(GrantTrials::blockedRenewal));
            case R3_9, R3_10 -> Method.CLOCKS.alone();
            case R3_11 -> Method.BESIDE_SCENARIOS.with(GrantTrials::shortestLease);
            case R4_1 -> Method.BESIDE_SCENARIOS.with(WaitingTrials::zeroPatience);
            case R4_2 -> Method.BESIDE_SCENARIOS.with(WaitingTrials::shortPatience);
            case R4_3 -> Method.BESIDE_SCENARIOS.with(WaitingTrials::waitersAreGranted);
            case R4_4 -> Method.BESIDE_SCENARIOS.with(WaitingTrials::refusalLeavesNothing);
            case R4_5 -> Method.BESIDE_SCENARIOS.with(WaitingTrials::interruptLeavesNothing);
            case R4_6 -> Method.BESIDE_SCENARIOS.with(WaitingTrials::longWait);
            case R4_7 -> Method.SCENARIOS.alone();
            case R4_8 -> Method.BESIDE_SCENARIOS.with(WaitingTrials::everyPatience);
            case R4_9 -> Method.BESIDE_SCENARIOS.with(WaitingTrials::holderIsNotBlocked);
            case R5_1, R5_4, R5_5, R5_6 -> Method.SCENARIOS.alone();
            case R5_2 -> Method.AFTER_SCENARIOS.with(Trials.ignoringFailures(GrantTrials::manyTokens));
            case R5_3 -> Method.AFTER_SCENARIOS.with(Trials.ignoringFailures(GrantTrials::contendedTokens));
            case R5_7 -> Method.IDLE.alone();
            case R6_1, R6_2, R6_3, R6_4, R6_5, R6_6, R6_7, R6_8, R6_9 -> Method.FAULTS.alone();
            case R7_1, R7_2, R7_3, R7_4, R7_5 -> Method.SCENARIOS.alone();
            case R7_6, R7_7, R7_8, R7_9, R7_13, R7_16 -> Method.CUTS.alone();
            case R7_10 -> Method.FAULTS.alone();
            case R7_11 -> Method.TRIAL.with(LostResponses::test);
            case R7_12 -> Method.TRIAL.with(Resends::test);
            case R7_14 -> Method.TRIAL.with(Heirs::test);
            case R7_15 -> Method.TRIAL.with(ConcurrentCalls::eachGetsItsOwnResult);
            case R8_1 -> Method.ROUTINE.with(RestartTrials::waitOutlastsOutages);
            case R8_2 -> Method.ROUTINE.with(RestartTrials::rollingRestart);
            case R8_3 -> Method.ROUTINE.with(NetworkTrials::simultaneousTries);
            case R8_4 -> Method.ROUTINE.with(NetworkTrials::lostNotifications);
            case R8_5 -> Method.ROUTINE.with(NetworkTrials::droppedIdleConnections);
            case R8_6 -> Method.ROUTINE.with(NetworkTrials::manyLeases);
            case R9_1, R9_2 -> Method.AFTER_SCENARIOS.with(MarkTrials::outliveClients);
            case R9_3 -> Method.FEATURE.with(MarkTrials::simultaneous);
            case R9_4 -> Method.CUTS.alone();
            case R9_5 -> Method.FEATURE.with(MarkTrials::interrupts);
            case R9_6 -> Method.FAULTS.alone();
            case R9_7 -> Method.FEATURE.with(RecipeTrials::jobs);
            case R9_8 -> Method.AFTER_SCENARIOS.with(ListingTrials::heldLocks);
            case R9_9 -> Method.AFTER_SCENARIOS.with(ListingTrials::nothingElse);
            case R9_10 -> Method.SLOW_FEATURE.with(DetachTrials::staysAdoptable);
            case R9_11 -> Method.SLOW_FEATURE.with(DetachTrials::endsAfterOneLease);
            case R9_12 -> Method.FEATURE.with(DetachTrials::manyTickets);
            case R9_13 -> Method.SLOW_FEATURE.with(DetachTrials::waiterFollowsHeir);
            case R9_14 -> Method.SLOW_FEATURE.with(RevokeTrials::noOverlap);
            case R9_15 -> Method.SCENARIOS.alone();
            case R9_16 -> Method.FEATURE.with(RecipeTrials::eachOnce);
            case C1_1, C3_1, C3_2, C3_3, C3_4, C3_5, C3_6, C4_1, C4_2, C5_1, C7_1, C7_2, C7_3, C7_4 ->
                Method.NONE.alone();
        };
    }
}
