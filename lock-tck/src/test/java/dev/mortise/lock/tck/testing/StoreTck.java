package dev.mortise.lock.tck.testing;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.gson.JsonObject;
import com.google.gson.JsonParser;
import dev.mortise.lock.tck.LockTck;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Set;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.extension.AfterAllCallback;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.extension.ExtensionContext;

/**
 * Runs the kit on one of Mortise's own stores. Plain {@code ./verify} does the short run. The other tiers do the full
 * run, which must also match its row of the {@link ConformanceTable}.
 */
@Tag("both-tiers")
@ExtendWith(StoreTck.CheckReport.class)
public abstract class StoreTck extends LockTck {
    /** A short run should use one server: a busy machine causes elections in a replicated store. */
    protected static final boolean SHORT_RUN = Boolean.getBoolean("mortise.tck.short");

    /** Tolerates no failures, unless a subclass lists the known failures of its row. */
    @Override
    protected Set<String> toleratedFailures() {
        return Set.of();
    }

    /**
     * Checks the report. It is an extension because an {@code @AfterAll} method here would run before the superclass
     * writes the report.
     */
    static final class CheckReport implements AfterAllCallback {
        @Override
        public void afterAll(ExtensionContext context) throws IOException {
            if (context.getExecutionException().isEmpty() && System.getProperty("mortise.tck.replay") == null) {
                Path report = Path.of(
                        "target", "lock-tck", context.getRequiredTestClass().getName() + ".json");
                if (SHORT_RUN) {
                    checkShortRun(
                            JsonParser.parseString(Files.readString(report)).getAsJsonObject());
                } else {
                    ConformanceTable.check(report);
                }
            }
        }

        private static void checkShortRun(JsonObject report) {
            assertThat(report.get("complete").getAsBoolean()).as("complete").isFalse();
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
