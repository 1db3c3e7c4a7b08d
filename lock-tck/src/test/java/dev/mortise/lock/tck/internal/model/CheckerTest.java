package dev.mortise.lock.tck.internal.model;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.spi.Consistency;
import dev.mortise.lock.spi.Guarantees;
import dev.mortise.lock.spi.StoreEvent;
import dev.mortise.lock.tck.internal.model.Event.Op;
import dev.mortise.lock.tck.internal.model.Event.Outcome;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** Handwritten histories that show what each rule must detect and what it must allow. Times are in milliseconds. */
class CheckerTest {
    private static final long MS = 1_000_000;
    private static final long LEASE_NANOS = 1_000 * MS;

    private static Event grant(int attempt, int client, long invoked, long returned, long token) {
        return Event.of(client, attempt, "n", Op.ACQUIRE, Outcome.DONE, invoked * MS, returned * MS)
                .granted(token, invoked * MS, LEASE_NANOS);
    }

    private static Event event(int attempt, int client, Op op, Outcome outcome, long invoked, long returned) {
        return Event.of(client, attempt, "n", op, outcome, invoked * MS, returned * MS)
                .granted(0, 0, LEASE_NANOS);
    }

    private static List<Rule> broken(Event... events) {
        History history = new History();
        Stream.of(events).forEach(history::add);
        return Checker.check(history, leaseNanos -> leaseNanos, false).findings().stream()
                .map(History.Finding::rule)
                .distinct()
                .toList();
    }

    /** Returns the broken rules, given a fault from 1,000 to 2,000 ms and a grace period of 100 ms. */
    private static List<Rule> brokenThroughFault(boolean forgets, Event... events) {
        History history = new History();
        Stream.of(events).forEach(history::add);
        history.add(Event.of(-1, -1, "server-killed", Op.FAULT, Outcome.DONE, 1_000 * MS, 2_000 * MS));
        return Checker.check(history, leaseNanos -> leaseNanos, false, fault -> forgets, Duration.ofMillis(100))
                .findings()
                .stream()
                .map(History.Finding::rule)
                .distinct()
                .toList();
    }

    /**
     * A claim that a fault affected justifies refusals for one lease plus the grace period after the fault, and no
     * longer.
     */
    @Test
    void refusalAfterAFault() {
        Event held = grant(0, 0, 500, 505, 1);
        assertThat(brokenThroughFault(false, held, event(1, 1, Op.ACQUIRE, Outcome.REFUSED, 3_090, 3_095)))
                .isEmpty();
        assertThat(brokenThroughFault(false, held, event(1, 1, Op.ACQUIRE, Outcome.REFUSED, 3_120, 3_125)))
                .containsExactly(Rule.R3_1);
        // A claim released before the fault justifies nothing, unless the store may restore it.
        Event over = event(0, 0, Op.RELEASE, Outcome.DONE, 600, 605);
        Event refused = event(1, 1, Op.ACQUIRE, Outcome.REFUSED, 2_500, 2_505);
        assertThat(brokenThroughFault(false, held, over, refused)).containsExactly(Rule.R2_4, Rule.R1_2);
        assertThat(brokenThroughFault(true, held, over, refused)).isEmpty();
    }

    /** A refusal during a fault needs no justification. */
    @Test
    void refusalDuringAFault() {
        assertThat(brokenThroughFault(false, event(0, 0, Op.ACQUIRE, Outcome.REFUSED, 1_500, 1_505)))
                .isEmpty();
        assertThat(brokenThroughFault(false, event(0, 0, Op.ACQUIRE, Outcome.REFUSED, 2_500, 2_505)))
                .containsExactly(Rule.R1_2);
    }

    @Test
    void quarantineExcusesRefusalsForOneLeaseAfterACrashWasFound() {
        History history = new History();
        history.add(grant(0, 0, 0, 5, 1));
        history.add(event(1, 1, Op.ACQUIRE, Outcome.REFUSED, 9_000, 9_005));
        history.add(event(2, 1, Op.ACQUIRE, Outcome.REFUSED, 9_900, 9_905));
        assertThat(Checker.check(history, leaseNanos -> leaseNanos, true).breaks(Rule.R3_1))
                .as("without a crash")
                .isTrue();
        history.add(event(-1, 0, Op.KILL, Outcome.DONE, 100, 105));
        assertThat(Checker.check(history, leaseNanos -> leaseNanos, true).findings())
                .isEmpty();
        assertThat(Checker.check(history, leaseNanos -> leaseNanos, false).breaks(Rule.R3_1))
                .as("undeclared")
                .isTrue();
        history.add(event(3, 1, Op.ACQUIRE, Outcome.REFUSED, 10_100, 10_105));
        assertThat(Checker.check(history, leaseNanos -> leaseNanos, true).breaks(Rule.R3_1))
                .as("too long")
                .isTrue();
    }

    /** After a release is acknowledged, the claim justifies no refusal, unless its acquire may still be in flight. */
    @Test
    void releaseAfterAFault() {
        Event released = event(0, 0, Op.RELEASE, Outcome.REFUSED, 2_100, 2_105);
        Event refused = event(1, 1, Op.ACQUIRE, Outcome.REFUSED, 2_200, 2_205);
        assertThat(brokenThroughFault(false, grant(0, 0, 500, 505, 1), released, refused))
                .containsExactly(Rule.R2_4, Rule.R1_2);
        Event unknown = event(0, 0, Op.ACQUIRE, Outcome.UNKNOWN, 1_200, 1_300);
        assertThat(brokenThroughFault(false, unknown, released, refused)).isEmpty();
    }

    /** A fault excuses neither two holders nor a repeated token. */
    @Test
    void twoHoldersThroughAFault() {
        Event held = grant(0, 0, 990, 995, 2);
        assertThat(brokenThroughFault(true, held, grant(1, 1, 1_500, 1_505, 3))).containsExactly(Rule.R1_1);
        assertThat(brokenThroughFault(true, held, grant(1, 1, 2_500, 2_505, 2)))
                .containsExactlyInAnyOrder(Rule.R5_1, Rule.R5_2, Rule.R5_3, Rule.R5_5);
    }

    /** The rule under which a violation is reported depends on the declaration. */
    @Test
    void findingsByDeclaration() {
        Guarantees g = Guarantees.builder(Consistency.BEST_EFFORT)
                .exclusionSurvives(StoreEvent.CONNECTION_LOSS)
                .tokensSurvive(StoreEvent.CONNECTION_LOSS, StoreEvent.STORE_RESTART)
                .leases(Duration.ofMillis(10), Duration.ofDays(1), Duration.ofMillis(1))
                .freedWithin(lease -> lease)
                .build();
        Set<StoreEvent> both = Set.of(StoreEvent.CONNECTION_LOSS);
        Set<StoreEvent> tokens = Set.of(StoreEvent.STORE_RESTART, StoreEvent.CONNECTION_LOSS);
        Set<StoreEvent> none = Set.of(StoreEvent.FAILOVER);
        assertThat(FaultTable.underOneFault(Rule.R1_1, both, g)).isEqualTo(Rule.R6_2);
        assertThat(FaultTable.underOneFault(Rule.R1_1, tokens, g)).isNull();
        assertThat(FaultTable.underOneFault(Rule.R5_2, tokens, g)).isEqualTo(Rule.R6_3);
        assertThat(FaultTable.underOneFault(Rule.R5_3, tokens, g)).isNull();
        assertThat(FaultTable.underOneFault(Rule.R5_6, tokens, g)).isEqualTo(Rule.R6_7);
        assertThat(FaultTable.underOneFault(Rule.R5_6, none, g)).isNull();
        assertThat(FaultTable.underOneFault(Rule.R3_1, none, g)).isEqualTo(Rule.R6_4);
        assertThat(FaultTable.underOneFault(Rule.R3_2, both, g)).isNull();
        assertThat(FaultTable.underOneFault(Rule.R6_8, none, g)).isEqualTo(Rule.R6_8);
    }

    /** Successive holders are valid, both after a release and after an expiry. */
    @Test
    void goodHistory() {
        assertThat(broken(
                        grant(0, 0, 0, 5, 1),
                        event(1, 1, Op.ACQUIRE, Outcome.REFUSED, 10, 15),
                        event(0, 0, Op.RELEASE, Outcome.DONE, 20, 25),
                        grant(2, 1, 30, 35, 2),
                        grant(3, 2, 1_031, 1_040, 3)))
                .isEmpty();
    }

    /** A claim counts as held only from its response until its deadline, so a slow response causes no overlap. */
    @Test
    void slowResponseIsNotAnOverlap() {
        assertThat(broken(grant(0, 0, 0, 900, 1), grant(1, 1, 1_001, 1_005, 2))).isEmpty();
        assertThat(broken(grant(0, 0, 0, 995, 1), grant(1, 1, 990, 1_005, 2))).isEmpty();
    }

    @Test
    void twoHolders() {
        assertThat(broken(grant(0, 0, 0, 5, 1), grant(1, 1, 100, 105, 2))).containsExactly(Rule.R1_1);
        assertThat(broken(grant(0, 0, 0, 5, 1), grant(1, 1, 500, 505, 2))).containsExactly(Rule.R1_1, Rule.R3_2);
    }

    /** A holder stops relying on its claim when it calls release. */
    @Test
    void holdEndsWhenReleaseStarts() {
        assertThat(broken(
                        grant(0, 0, 0, 5, 1),
                        event(0, 0, Op.RELEASE, Outcome.DONE, 100, 200),
                        grant(1, 1, 150, 160, 2)))
                .isEmpty();
    }

    @Test
    void decreasingTokensAreDetected() {
        assertThat(broken(grant(0, 0, 0, 5, 7), event(0, 0, Op.RELEASE, Outcome.DONE, 10, 15), grant(1, 1, 20, 25, 6)))
                .containsExactlyInAnyOrder(Rule.R5_2, Rule.R5_3, Rule.R5_5);
    }

    /** Two acquires at the same time may be granted in either order, if they do not overlap as holders. */
    @Test
    void concurrentTokensHaveNoOrder() {
        assertThat(broken(grant(0, 0, 0, 100, 2), grant(1, 1, 0, 10, 1), event(1, 1, Op.RELEASE, Outcome.DONE, 20, 30)))
                .isEmpty();
    }

    @Test
    void refusedAfterRelease() {
        assertThat(broken(
                        grant(0, 0, 0, 5, 1),
                        event(0, 0, Op.RELEASE, Outcome.DONE, 10, 15),
                        event(1, 1, Op.ACQUIRE, Outcome.REFUSED, 20, 25)))
                .contains(Rule.R2_4);
    }

    /** A refusal is justified while a release is in progress, or after one that got no response. */
    @Test
    void refusedDuringRelease() {
        assertThat(broken(
                        grant(0, 0, 0, 5, 1),
                        event(0, 0, Op.RELEASE, Outcome.DONE, 10, 30),
                        event(1, 1, Op.ACQUIRE, Outcome.REFUSED, 20, 25)))
                .isEmpty();
        assertThat(broken(
                        grant(0, 0, 0, 5, 1),
                        event(0, 0, Op.RELEASE, Outcome.UNKNOWN, 10, 30),
                        event(1, 1, Op.ACQUIRE, Outcome.REFUSED, 500, 510)))
                .isEmpty();
    }

    @Test
    void refusalAfterExpiryIsDetected() {
        assertThat(broken(grant(0, 0, 0, 5, 1), event(1, 1, Op.ACQUIRE, Outcome.REFUSED, 1_020, 1_025)))
                .containsExactly(Rule.R3_1);
        assertThat(broken(grant(0, 0, 0, 5, 1), event(1, 1, Op.ACQUIRE, Outcome.REFUSED, 1_003, 1_025)))
                .isEmpty();
    }

    @Test
    void endedEarly() {
        assertThat(broken(grant(0, 0, 0, 5, 1), event(0, 0, Op.RENEW, Outcome.REFUSED, 500, 505)))
                .containsExactly(Rule.R3_2);
        assertThat(broken(grant(0, 0, 0, 5, 1), event(0, 0, Op.RENEW, Outcome.REFUSED, 985, 995)))
                .isEmpty();
    }

    /** The calls made during a claim decide which rule its early end breaks. */
    @Test
    void foreignReleaseExplainsEarlyEnd() {
        assertThat(broken(
                        grant(0, 0, 0, 5, 1),
                        event(-1, 1, Op.FOREIGN_RELEASE, Outcome.REFUSED, 10, 15),
                        event(0, 0, Op.RENEW, Outcome.REFUSED, 20, 25)))
                .containsExactly(Rule.R2_1);
    }

    @Test
    void evictionIsNotAnEarlyEnd() {
        assertThat(broken(
                        grant(0, 0, 0, 5, 1),
                        Event.of(-1, -1, "n", Op.EVICT, Outcome.DONE, 10 * MS, 11 * MS),
                        event(0, 0, Op.RENEW, Outcome.REFUSED, 20, 25),
                        grant(1, 1, 30, 35, 2)))
                .isEmpty();
    }

    @Test
    void renewalAfterReleaseIsDetected() {
        assertThat(broken(
                        grant(0, 0, 0, 5, 1),
                        event(0, 0, Op.RELEASE, Outcome.DONE, 10, 15),
                        event(0, 0, Op.RENEW, Outcome.DONE, 20, 25).granted(1, 20 * MS, LEASE_NANOS)))
                .containsExactly(Rule.R2_6);
    }

    @Test
    void renewalOfReplacedGrantIsDetected() {
        assertThat(broken(
                        grant(0, 0, 0, 5, 1),
                        grant(1, 1, 1_001, 1_005, 2),
                        event(0, 0, Op.RENEW, Outcome.DONE, 1_010, 1_015).granted(1, 1_010 * MS, LEASE_NANOS)))
                .containsExactly(Rule.R2_3);
    }

    @Test
    void sinceTakenAtTheResponseIsDetected() {
        assertThat(broken(grant(0, 0, 0, 105, 1).late(100 * MS))).isEmpty();
        assertThat(broken(Event.of(0, 0, "n", Op.ACQUIRE, Outcome.DONE, 0, 105 * MS)
                        .granted(1, 104 * MS, LEASE_NANOS)
                        .late(100 * MS)))
                .containsExactly(Rule.R3_3);
    }

    /** An heir can take over and expire during a call that outlasts its lease, but not during a shorter one. */
    @Test
    void emptyAdoptOfALiveClaimIsExcusedOnlyIfItOutlastedTheHeirsLease() {
        Event held = grant(0, 0, 0, 5, 1).granted(1, 0, 10 * LEASE_NANOS);
        Event next = grant(2, 2, 2_000, 2_005, 3);
        Event late = event(1, 1, Op.ADOPT, Outcome.REFUSED, 100, 1_110).after(0);
        Event inTime = event(1, 1, Op.ADOPT, Outcome.REFUSED, 100, 1_090).after(0);

        assertThat(broken(held, late, next)).isEmpty();
        assertThat(broken(held, inTime, next)).containsExactly(Rule.R7_1, Rule.R1_1, Rule.R7_3);
        assertThat(broken(held, grant(2, 2, 50, 55, 2), late)).contains(Rule.R1_1);
        Event renewed = event(0, 0, Op.RENEW, Outcome.DONE, 1_200, 1_205).granted(1, 1_200 * MS, 10 * LEASE_NANOS);
        assertThat(broken(held, late, renewed, next)).contains(Rule.R7_1, Rule.R1_1);
    }

    /** A call that waited in the store may be evaluated at either end of the wait, but must keep what it grants. */
    @Test
    void blockedCallMustKeepItsGrant() {
        Event hold = Event.of(-1, -1, "n", Op.HOLD_UP, Outcome.DONE, 900 * MS, 1_100 * MS);
        Event renewed = event(0, 0, Op.RENEW, Outcome.DONE, 910, 1_110).granted(1, 910 * MS, LEASE_NANOS);
        Event adopted = Event.of(1, 1, "n", Op.ADOPT, Outcome.DONE, 910 * MS, 1_110 * MS)
                .granted(2, 910 * MS, LEASE_NANOS)
                .after(0);
        List<Event> old = List.of(
                renewed,
                adopted,
                event(0, 0, Op.RELEASE, Outcome.DONE, 910, 1_110),
                event(1, 1, Op.ACQUIRE, Outcome.REFUSED, 910, 1_110));
        for (Event each : old) {
            assertThat(broken(grant(0, 0, 0, 5, 1), hold, each)).isEmpty();
        }
        for (Event each : List.of(renewed, adopted)) {
            assertThat(broken(grant(0, 0, 0, 5, 1), hold, each, grant(2, 2, 1_200, 1_210, 3)))
                    .contains(Rule.R3_8);
        }
        assertThat(broken(grant(0, 0, 0, 5, 1), hold, event(0, 0, Op.RENEW, Outcome.REFUSED, 910, 1_110)))
                .isEmpty();
        assertThat(broken(grant(0, 0, 0, 5, 1), hold, grant(1, 1, 910, 1_110, 2)))
                .isEmpty();
    }

    /** A hold-up of another name, or one that ended before the lease did, does not affect the verdict. */
    @Test
    void unrelatedOrShortHoldUpHasNoEffect() {
        Event renewed = event(0, 0, Op.RENEW, Outcome.DONE, 910, 1_110).granted(1, 910 * MS, LEASE_NANOS);
        assertThat(broken(
                        grant(0, 0, 0, 5, 1),
                        Event.of(-1, -1, "m", Op.HOLD_UP, Outcome.DONE, 900 * MS, 1_100 * MS),
                        renewed))
                .isEmpty();
        assertThat(broken(
                        grant(0, 0, 0, 5, 1),
                        Event.of(-1, -1, "n", Op.HOLD_UP, Outcome.DONE, 900 * MS, 1_001 * MS),
                        renewed))
                .isEmpty();
    }

    /** A refusal that returns during a hold-up was not blocked, and is judged like any other. */
    @Test
    void refusalDuringHoldUpIsJudgedNormally() {
        assertThat(broken(
                        grant(0, 0, 0, 5, 1),
                        Event.of(-1, -1, "n", Op.HOLD_UP, Outcome.DONE, 900 * MS, 1_100 * MS),
                        event(1, 1, Op.ACQUIRE, Outcome.REFUSED, 910, 1_010)))
                .isEmpty();
    }

    /** A call that succeeds during a hold-up shows that the hold-up blocks nothing. */
    @Test
    void successDuringHoldUpIsDetected() {
        assertThat(broken(Event.of(-1, -1, "n", Op.HOLD_UP, Outcome.DONE, 0, 100 * MS), grant(0, 0, 10, 20, 1)))
                .containsExactly(Rule.R3_8);
    }

    private static Event access(Op op, Outcome outcome, long at, long base, long value) {
        return Event.of(0, 0, "n", op, outcome, at * MS, at * MS)
                .granted(1, base, 0)
                .value(value);
    }

    /** Two writes based on the same version lose an update. */
    @Test
    void lostUpdate() {
        assertThat(broken(
                        access(Op.WRITE, Outcome.DONE, 10, 0, 1),
                        access(Op.WRITE, Outcome.DONE, 20, 1, 2),
                        access(Op.WRITE, Outcome.REFUSED, 25, 1, 9),
                        access(Op.WRITE, Outcome.DONE, 30, 2, 3)))
                .isEmpty();
        assertThat(broken(access(Op.WRITE, Outcome.DONE, 10, 0, 1), access(Op.WRITE, Outcome.DONE, 20, 0, 2)))
                .containsExactly(Rule.R5_6);
    }

    /** A write without a response may or may not have happened. If its version was read, it did. */
    @Test
    void writeWithoutResponseCountsOnlyIfRead() {
        Event unknown = access(Op.WRITE, Outcome.UNKNOWN, 10, 0, 1);
        assertThat(broken(unknown, access(Op.WRITE, Outcome.DONE, 20, 0, 2))).isEmpty();
        assertThat(broken(unknown, access(Op.READ, Outcome.DONE, 15, 0, 1), access(Op.WRITE, Outcome.DONE, 20, 1, 2)))
                .isEmpty();
        assertThat(broken(unknown, access(Op.READ, Outcome.DONE, 15, 0, 1), access(Op.WRITE, Outcome.DONE, 20, 0, 2)))
                .containsExactly(Rule.R5_6);
    }

    /** A read after a write must not return the replaced version. */
    @Test
    void staleReadIsDetected() {
        Event write = access(Op.WRITE, Outcome.DONE, 10, 1, 2);
        assertThat(broken(write, access(Op.READ, Outcome.DONE, 9, 0, 1))).isEmpty();
        assertThat(broken(write, access(Op.READ, Outcome.DONE, 11, 0, 1))).containsExactly(Rule.R5_6);
    }
}
