package dev.mortise.lock.tck;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.gson.JsonObject;
import com.google.gson.JsonParser;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.tck.internal.model.Clock;
import dev.mortise.lock.tck.internal.model.Delays;
import dev.mortise.lock.tck.internal.model.Rule;
import dev.mortise.lock.tck.internal.report.Report;
import dev.mortise.lock.tck.internal.run.RuleResult;
import dev.mortise.lock.tck.internal.run.Settings;
import java.time.Duration;
import java.time.Instant;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;

/** Tests chapter 8 on a model. {@link WrongBackendsTest} shows that each rule detects its bug. */
@Thorough
class RoutineRulesTest {
    private static Settings settings(Rule rule) {
        return Settings.dedicated(
                Clock.MACHINE, new Delays(Duration.ofMillis(60), Duration.ofSeconds(3)), 1, 0, Set.of(rule));
    }

    static RuleResult judge(@Nullable Wrong wrong, Rule rule) throws Exception {
        try (Kit kit = new Kit(new RoutineStore(wrong), settings(rule))) {
            return kit.judge(rule);
        }
    }

    @ParameterizedTest
    @EnumSource(names = "R8_.*", mode = EnumSource.Mode.MATCH_ALL)
    void correctBackendPasses(Rule rule) throws Exception {
        RuleResult result = judge(null, rule);
        assertThat(result.status()).as(result.message()).isEqualTo(RuleResult.Status.PASSED);
    }

    @ParameterizedTest
    @CsvSource({
        "TRUSTS_IDLE_CONNECTIONS, A later call succeeded within",
        "KEEPS_SILENT_CONNECTION, No later call succeeded within"
    })
    void aFailureOverDroppedConnectionsSaysWhetherALaterCallSucceeded(Wrong wrong, String words) throws Exception {
        RuleResult result = judge(wrong, Rule.R8_5);
        assertThat(result.status()).isEqualTo(RuleResult.Status.FAILED);
        assertThat(result.message()).contains("tryAcquire() over dropped connections failed", words);
    }

    @Test
    void knownFailureIsVisibleButKeepsTheVerdict() throws Exception {
        Set<String> byDefault = new QueueTest().toleratedFailures();
        try (Kit kit = new Kit(
                new RoutineStore(Wrong.CONFLICT_IS_HELD), settings(Rule.R8_3).tolerating(byDefault))) {
            assertThat(kit.judge(Rule.R8_3).status()).isEqualTo(RuleResult.Status.KNOWN);
            Report report = new Report(kit.outcome(), "model", "", Instant.EPOCH, Duration.ZERO);
            JsonObject json = JsonParser.parseString(report.json()).getAsJsonObject();
            assertThat(json.get("verdict").getAsString()).isEqualTo("passed");
            assertThat(json.get("knownFailures").getAsString()).isEqualTo("8.3");
            assertThat(report.html())
                    .contains("1 known failure", "0 of 4 simultaneous calls")
                    .doesNotContain("&#x2713;");
            assertThat(report.overview()).anyMatch(line -> line.startsWith("known failure: rule 8.3"));
        }
    }

    @Test
    void safetyRulesCannotBeTolerated() {
        assertThatThrownBy(() -> settings(Rule.R1_1).tolerating(Set.of("1.1")))
                .hasMessageContaining("only rules of chapter 8");
    }
}
