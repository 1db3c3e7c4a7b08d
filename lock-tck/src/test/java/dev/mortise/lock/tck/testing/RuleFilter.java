package dev.mortise.lock.tck.testing;

import dev.mortise.lock.TestLevel;
import dev.mortise.lock.tck.internal.model.Rule;
import dev.mortise.lock.tck.internal.rules.RuleTest;
import java.lang.reflect.Method;
import java.nio.file.Files;
import java.util.Optional;
import org.junit.platform.engine.FilterResult;
import org.junit.platform.engine.TestDescriptor;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.PostDiscoveryFilter;

/**
 * Removes the tests of a {@link StoreTck} whose rules do not apply to its store or belong to another level, so that a
 * skipped test always needs attention. JUnit finds this filter as a service.
 */
public final class RuleFilter implements PostDiscoveryFilter {
    @Override
    public FilterResult apply(TestDescriptor test) {
        if (!Files.exists(ConformanceTable.FILE)) {
            return FilterResult.included("Surefire lists the classes in Maven's own JVM, outside the module's folder");
        }
        return FilterResult.includedIf(!(test.getSource().orElse(null) instanceof MethodSource source
                && StoreTck.class.isAssignableFrom(source.getJavaClass())
                && ruleOf(source.getJavaMethod())
                        .filter(rule ->
                                !firstLevelOf(source.getJavaClass(), rule).isIncluded()
                                        || kitSkips(source.getJavaClass(), rule))
                        .isPresent()));
    }

    static Optional<Rule> ruleOf(Method test) {
        return Optional.of(test.getName())
                .filter(name -> name.startsWith("rule_"))
                .map(name -> Rule.valueOf(name.replaceFirst("rule_(\\d+_\\d+)_.*", "R$1")));
    }

    /**
     * Cuts and trials wait for timeouts and reconnects, which takes half of a short run. The kit plays an SQL store's
     * cuts only for a test that asks for their verdict.
     */
    private static TestLevel firstLevelOf(Class<?> test, Rule rule) {
        ConformanceTable.Row row = ConformanceTable.rowOf(test);
        boolean furtherSqlStore = row.module().equals("lock-jdbc") && !ConformanceTable.FULL_IN_CI.contains(row.test());
        return switch (RuleTest.of(rule).method()) {
            case CUTS -> furtherSqlStore ? TestLevel.THOROUGH : TestLevel.FIRST;
            case TRIAL -> furtherSqlStore ? TestLevel.THOROUGH : TestLevel.FAULTS;
            default -> TestLevel.FIRST;
        };
    }

    static boolean kitSkips(Class<?> test, Rule rule) {
        ConformanceTable.Row row = ConformanceTable.rowOf(test);
        return row.skipped().contains(rule.number())
                || (rule == Rule.R8_6 && Boolean.getBoolean("mortise.tck.skip-load"))
                || (row.runsShort() && !RuleTest.isInShortRun(rule));
    }
}
