package dev.mortise.lock.tck.internal.rules;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.spi.Guarantees;
import dev.mortise.lock.tck.Store;
import dev.mortise.lock.tck.internal.model.Rule;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Chapter 8: whether users of a {@code LockClient} still get their locks during routine operation. */
public final class RoutineRules {
    public static final Set<String> NUMBERS = Stream.of(Rule.values())
            .filter(rule -> rule.scope == Rule.Scope.ROUTINE)
            .map(Rule::number)
            .collect(Collectors.toUnmodifiableSet());

    private RoutineRules() {}

    public static RuleResult judge(
            Rule rule, Store store, Settings settings, Guarantees guarantees, ProxyControls controls)
            throws InterruptedException {
        if (!settings.alone() && rule != Rule.R8_3) {
            return RuleResult.skipped(rule, "faults are not injected into a shared store");
        }
        if (settings.replay() != null) {
            return RuleResult.skipped(rule, "the replayed script does not exercise this rule");
        }
        if (rule == Rule.R8_6 && !settings.withLoad()) {
            return RuleResult.skipped(rule, "mortise.tck.skip-load is set");
        }
        try (Trial trial = new Trial(store, settings, guarantees)) {
            return RuleResult.passed(
                    rule,
                    switch (rule) {
                        case R8_1 -> RestartTrials.waitOutlastsOutages(trial);
                        case R8_2 -> RestartTrials.rollingRestart(trial);
                        case R8_3 -> NetworkTrials.simultaneousTries(trial, controls);
                        case R8_4 -> NetworkTrials.lostNotifications(trial, controls);
                        case R8_5 -> NetworkTrials.droppedIdleConnections(trial);
                        case R8_6 -> NetworkTrials.manyLeases(trial);
                        default -> throw new IllegalArgumentException(rule.number());
                    });
        } catch (InterruptedException e) {
            throw e;
        } catch (Trial.Untestable e) {
            return RuleResult.skipped(rule, String.valueOf(e.getMessage()));
        } catch (Exception | AssertionError e) {
            // This includes errors of the test's Store: nothing here may fail a build that has not opted in.
            String seen = e instanceof AssertionError || e instanceof LockStoreException
                    ? String.valueOf(e.getMessage())
                    : e.toString();
            return settings.tolerated().contains(rule.number())
                    ? RuleResult.known(rule, seen)
                    : RuleResult.failed(rule, 1, seen);
        }
    }
}
