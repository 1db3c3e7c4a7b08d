package dev.mortise.lock.tck.internal.scenario;

import dev.mortise.lock.tck.internal.scenario.Step.Kind;
import java.util.ArrayList;
import java.util.List;
import java.util.function.BooleanSupplier;
import java.util.function.Predicate;

/**
 * Reduces a failing scenario. jqwik shrinks a generated scenario first. A second pass does what jqwik cannot: it removes
 * steps from the middle, and it shrinks fixed and replayed scenarios.
 */
public final class Shrinker {
    private Shrinker() {}

    /**
     * The smallest scenario found for which {@code fails} holds.
     *
     * @param endFirstPass ends jqwik's pass early, to leave time for the second
     */
    public static Scenario shrink(Scenario failing, Predicate<Scenario> fails, BooleanSupplier endFirstPass) {
        Scenario.Source source = failing.source();
        Scenario first = source == null
                ? failing
                : failing.with(source.shrink(steps -> fails.test(failing.with(steps)), endFirstPass));
        return minimize(first, fails);
    }

    /** Removes runs of steps, then lowers amounts, clients and names, until neither helps. */
    private static Scenario minimize(Scenario failing, Predicate<Scenario> fails) {
        Scenario best = failing;
        for (boolean progress = true; progress; ) {
            progress = false;
            for (int size = Math.max(1, best.steps().size() / 2); size >= 1; size /= 2) {
                for (int from = 0; from + size <= best.steps().size(); ) {
                    List<Step> shorter = new ArrayList<>(best.steps());
                    shorter.subList(from, from + size).clear();
                    if (!shorter.isEmpty() && fails.test(best.with(shorter))) {
                        best = best.with(shorter);
                        progress = true;
                    } else {
                        from++;
                    }
                }
            }
            for (int i = 0; i < best.steps().size(); i++) {
                for (Step simpler : simpler(best.steps().get(i))) {
                    List<Step> changed = new ArrayList<>(best.steps());
                    changed.set(i, simpler);
                    if (fails.test(best.with(changed))) {
                        best = best.with(changed);
                        progress = true;
                        break;
                    }
                }
            }
        }
        return best;
    }

    private static List<Step> simpler(Step step) {
        List<Step> all = new ArrayList<>();
        if (step.kind().needs('c') && step.client() > 0) {
            all.add(step.with(step.client() - 1, step.name(), step.amount()));
        }
        if (step.kind().needs('n') && step.name() > 0) {
            all.add(step.with(step.client(), step.name() - 1, step.amount()));
        }
        if (List.of(Kind.ACQUIRE, Kind.RENEW, Kind.RELEASE, Kind.WAIT, Kind.SLOW, Kind.FAULT, Kind.STOP)
                .contains(step.kind())) {
            if (step.amount() > 0 && step.kind() != Kind.WAIT && step.kind() != Kind.STOP) {
                all.add(step.with(step.client(), step.name(), 0));
            }
            for (int wait : ScenarioArbitraries.WAITS) {
                if (wait < step.amount()) {
                    all.add(step.with(step.client(), step.name(), wait));
                }
            }
        }
        return all;
    }
}
