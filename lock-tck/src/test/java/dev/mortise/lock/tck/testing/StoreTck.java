package dev.mortise.lock.tck.testing;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.gson.JsonObject;
import com.google.gson.JsonParser;
import dev.mortise.lock.tck.LockTck;
import dev.mortise.lock.tck.internal.model.Rule;
import dev.mortise.lock.tck.internal.run.Settings;
import java.io.IOException;
import java.lang.reflect.Method;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.AfterAllCallback;
import org.junit.jupiter.api.extension.BeforeAllCallback;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.platform.commons.support.ReflectionSupport;
import org.opentest4j.TestAbortedException;

/**
 * Runs the kit on one of Mortise's own stores. Its row of the {@link ConformanceTable} and the level decide between the
 * short run and the full run, which must also match that row.
 */
@ExtendWith(StoreTck.AroundRun.class)
public abstract class StoreTck extends LockTck {
    /** A short run should use one server: a busy machine causes elections in a replicated store. */
    protected static boolean isShortRun() {
        return Boolean.getBoolean("mortise.tck.short");
    }

    /** The kit must agree with {@link RuleFilter}. This also adds those rules, with the reasons, to the report. */
    @Test
    final void omittedRulesCannotBeTested() {
        for (Method test : LockTck.class.getDeclaredMethods()) {
            if (RuleFilter.ruleOf(test)
                    .filter(rule -> RuleFilter.kitSkips(getClass(), rule))
                    .isPresent()) {
                assertThatThrownBy(() -> ReflectionSupport.invokeMethod(test, this), test.getName())
                        .isInstanceOf(TestAbortedException.class);
            }
        }
    }

    /** Tolerates no failures, unless a subclass lists the known failures of its row. */
    @Override
    protected Set<String> toleratedFailures() {
        return Set.of();
    }

    /**
     * Selects the run and checks its report. Lifecycle methods of this class would run after the superclass opens the
     * store, and before it writes the report.
     */
    static final class AroundRun implements BeforeAllCallback, AfterAllCallback {
        private static final String SCENARIOS = "mortise.tck.scenarios";
        private static final int SCENARIOS_REQUESTED = Integer.getInteger(SCENARIOS, Settings.SCENARIOS);

        /** A row over an application's client repeats another row's protocol, so this number is enough at any level. */
        private static final int MOST_SCENARIOS_OVER_CLIENT = 20;

        @Override
        public void beforeAll(ExtensionContext context) {
            ConformanceTable.Row row = ConformanceTable.rowOf(context.getRequiredTestClass());
            setShortRun(row.runsShort());
            if (row.usesOwnClient()) {
                setScenarios(Math.min(SCENARIOS_REQUESTED, MOST_SCENARIOS_OVER_CLIENT));
            }
        }

        private static void setScenarios(int count) {
            System.setProperty(SCENARIOS, String.valueOf(count));
        }

        private static void setShortRun(boolean value) {
            System.setProperty("mortise.tck.short", String.valueOf(value));
        }

        @Override
        public void afterAll(ExtensionContext context) throws IOException {
            boolean shortRun = isShortRun();
            setShortRun(ConformanceTable.SHORT_REQUESTED);
            setScenarios(SCENARIOS_REQUESTED);
            if (context.getExecutionException().isEmpty() && System.getProperty("mortise.tck.replay") == null) {
                Path report = Path.of(
                        "target", "lock-tck", context.getRequiredTestClass().getName() + ".json");
                if (shortRun) {
                    checkShortRun(
                            JsonParser.parseString(Files.readString(report)).getAsJsonObject());
                } else {
                    ConformanceTable.check(report);
                }
            }
        }

        private static void checkShortRun(JsonObject report) {
            assertThat(report.get("complete").getAsBoolean()).as("complete").isFalse();
            assertThat(Stream.of("passed", "failed", "known")
                                    .mapToInt(verdict -> report.get(verdict).getAsInt())
                                    .sum()
                            + report.getAsJsonArray("rulesNotTested").size())
                    .as("rules in the report")
                    .isEqualTo(Stream.of(Rule.values())
                            .filter(rule -> rule.scope != Rule.Scope.CLIENT)
                            .count());
            JsonObject run = report.getAsJsonObject("run");
            assertThat(run.get("generatedScenarios").getAsInt())
                    .as("generated scenarios")
                    .isPositive();
            assertThat(run.get("schedules").getAsInt())
                    .as("schedules of client processes")
                    .isZero();
        }
    }
}
