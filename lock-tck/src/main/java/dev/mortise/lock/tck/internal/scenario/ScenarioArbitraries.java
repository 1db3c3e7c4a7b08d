package dev.mortise.lock.tck.internal.scenario;

import dev.mortise.lock.tck.Fault;
import dev.mortise.lock.tck.internal.scenario.Step.Kind;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import net.jqwik.api.Arbitraries;
import net.jqwik.api.Arbitrary;
import net.jqwik.api.Combinators;
import net.jqwik.api.RandomDistribution;
import net.jqwik.api.Tuple;
import net.jqwik.api.Tuple.Tuple2;

/** The jqwik arbitraries that define generated scenarios. Amounts are thousandths of a lease. */
public final class ScenarioArbitraries {
    static final List<Integer> WAITS = List.of(10, 50, 150, 340, 500, 700, 990, 1200, 2500);

    /** The ends of hold-ups: well before a lease expires, or after the store has ended it. */
    private static final List<Integer> HOLD_UP_OFFSETS = List.of(-400, 150, 150);

    /** Offsets around the holder's deadline and the end of the lease in the store. */
    private static final List<Integer> EDGES = List.of(-400, -20, -13, -9, -4, 1, 4, 12, 40);

    private static final int SCHEDULE_STEPS = 14;

    private ScenarioArbitraries() {}

    /** Direct calls to a backend, including calls with stale and foreign claims. */
    public static Arbitrary<List<Step>> backendCalls() {
        return steps(
                3,
                16,
                List.of(
                        weighted(24, Kind.ACQUIRE),
                        weighted(10, Kind.ACQUIRE_LONG),
                        weighted(6, Kind.ADOPT_LONG, Kind.DETACH, Kind.HAND_OFF),
                        weighted(6, Kind.ADVANCE),
                        weighted(6, Kind.MARK, Kind.HOLDER, Kind.LIST),
                        weighted(8, Kind.WATCH),
                        weighted(12, Kind.NAMES, Kind.OWNERS, Kind.LEASES),
                        weighted(10, Kind.RELEASE),
                        weighted(12, Kind.RENEW),
                        weighted(5, Kind.RENEW_ALL),
                        weighted(5, Kind.AGAIN),
                        weighted(7, Kind.WAIT),
                        weighted(9, Kind.EDGE),
                        weighted(4, Kind.EVICT),
                        weighted(6, Kind.FOREIGN_RELEASE, Kind.FOREIGN_RENEW, Kind.FOREIGN_ADOPT),
                        weighted(4, Kind.ADOPT, Kind.ADOPT_AGAIN, Kind.ADOPT_SECOND),
                        weighted(2, Kind.RACE),
                        weighted(2, Kind.SLOW, Kind.LOSE, Kind.HOLD_UP),
                        weighted(6, Kind.READ, Kind.WRITE)));
    }

    /**
     * Steps for client processes that are paused and killed, with up to two of the given store faults, which run in the
     * background of the other steps.
     */
    static Arbitrary<List<Step>> schedules(List<Fault> faults) {
        Arbitrary<List<Step>> steps = steps(
                4,
                SCHEDULE_STEPS,
                List.of(
                        weighted(38, Kind.ACQUIRE),
                        weighted(12, Kind.RELEASE),
                        weighted(8, Kind.WAIT),
                        weighted(8, Kind.EDGE),
                        weighted(11, Kind.STOP),
                        weighted(5, Kind.KILL),
                        weighted(4, Kind.EVICT),
                        weighted(3, Kind.ADOPT),
                        weighted(4, Kind.READ),
                        weighted(7, Kind.WRITE)));
        if (faults.isEmpty()) {
            return steps;
        }
        Arbitrary<Step> fault = Combinators.combine(
                        Arbitraries.of(faults), Arbitraries.of(WAITS.subList(0, WAITS.size() - 1)))
                .as(Step::fault);
        Arbitrary<Injection> injection =
                Combinators.combine(below(SCHEDULE_STEPS), fault).as(Injection::new);
        return Combinators.combine(steps, lists(injection, 0, 2)).as(ScenarioArbitraries::inject);
    }

    private record Injection(int position, Step fault) {}

    private static List<Step> inject(List<Step> steps, List<Injection> injections) {
        List<Step> all = new ArrayList<>(steps);
        injections.forEach(each -> all.add(each.position() % all.size(), each.fault()));
        return all;
    }

    public static Arbitrary<List<Step>> steps(
            int minSize, int maxSize, List<Tuple2<Integer, ? extends Arbitrary<Step>>> weights) {
        return lists(Arbitraries.frequencyOf(weights), minSize, maxSize);
    }

    /** Steps of these kinds, which share the weight equally. */
    public static Tuple2<Integer, Arbitrary<Step>> weighted(int weight, Kind... kinds) {
        return Tuple.of(
                weight,
                Arbitraries.oneOf(
                        Stream.of(kinds).map(ScenarioArbitraries::step).toList()));
    }

    private static Arbitrary<Step> step(Kind kind) {
        // Two steps in three use the first name, so that clients contend.
        Arbitrary<Integer> names = Arbitraries.frequency(Tuple.of(4, 0), Tuple.of(1, 1), Tuple.of(1, 2));
        return Combinators.combine(Arbitraries.just(kind), below(Scenario.CLIENTS), names, amounts(kind))
                .as(Step::new);
    }

    private static Arbitrary<Integer> amounts(Kind kind) {
        return switch (kind) {
            case ACQUIRE -> Arbitraries.oneOf(Arbitraries.just(0), Arbitraries.of(WAITS));
            case WAIT, STOP -> Arbitraries.of(WAITS);
            case EDGE -> Arbitraries.of(EDGES);
            case SLOW -> Arbitraries.of(0, 60, 120);
            case HOLD_UP -> Arbitraries.of(HOLD_UP_OFFSETS);
            case RENEW, RELEASE -> Arbitraries.frequency(Tuple.of(3, 0), Tuple.of(1, 1));
            case FATE, LEASES -> below(10);
            case ADVANCE -> below(MarkModel.Move.values().length);
            case LIST -> below(2);
            case NAMES -> groupsOfNames();
            case OWNERS -> below(Names.OWNERS.size());
            default -> Arbitraries.just(0);
        };
    }

    /** A group without the prefix is left to its tour, because simultaneous scenarios would share its locks. */
    private static Arbitrary<Integer> groupsOfNames() {
        List<List<String>> groups = Names.similar("-", true);
        return below(groups.size()).map(i -> groups.get(i).get(0).startsWith("-") ? i : 0);
    }

    private static Arbitrary<Integer> below(int bound) {
        return Arbitraries.of(IntStream.range(0, bound).boxed().toList());
    }

    private static <T> Arbitrary<List<T>> lists(Arbitrary<T> element, int minSize, int maxSize) {
        return element.list().ofMinSize(minSize).ofMaxSize(maxSize).withSizeDistribution(RandomDistribution.uniform());
    }
}
