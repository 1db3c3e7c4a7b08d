package dev.mortise.lock.tck.testing;

import dev.mortise.lock.tck.internal.model.Rule;
import dev.mortise.lock.tck.internal.rules.Settings;
import java.lang.reflect.Method;
import java.nio.file.Files;
import java.util.EnumSet;
import java.util.Set;
import org.junit.platform.engine.FilterResult;
import org.junit.platform.engine.TestDescriptor;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.PostDiscoveryFilter;

/**
 * Removes the tests of a {@link StoreTck} whose rules do not apply to its store or belong to another tier, so that a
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
                && omits(ConformanceTable.rowOf(source.getJavaClass()), source.getJavaMethod())));
    }

    static boolean omits(ConformanceTable.Row row, Method test) {
        if (!test.getName().startsWith("rule_")) {
            return false;
        }
        Rule rule = Rule.valueOf(test.getName().replaceFirst("rule_(\\d+_\\d+)_.*", "R$1"));
        return row.skipped().contains(rule.number())
                || (rule == Rule.R8_6 && Boolean.getBoolean("mortise.tck.skip-load"))
                || (row.runsShort() && !shortRules().contains(rule));
    }

    private static Set<Rule> shortRules() {
        return Settings.fromSystemProperties(EnumSet.allOf(Rule.class))
                .shortened()
                .asked();
    }
}
