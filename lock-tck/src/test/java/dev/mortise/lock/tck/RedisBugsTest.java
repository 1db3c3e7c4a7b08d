package dev.mortise.lock.tck;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.mortise.lock.Thorough;
import dev.mortise.lock.tck.internal.model.Clock;
import dev.mortise.lock.tck.internal.model.Delays;
import dev.mortise.lock.tck.internal.model.Rule;
import dev.mortise.lock.tck.internal.report.Report;
import dev.mortise.lock.tck.internal.run.RuleResult;
import dev.mortise.lock.tck.internal.run.RuleResult.Status;
import dev.mortise.lock.tck.internal.run.Settings;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** Each {@link RedisBug} must be detected by its own rule. The stores' own runs show that correct backends pass. */
@Thorough
class RedisBugsTest {
    private static final WrongTable<RedisBug> TABLE = new WrongTable<>("wrong-redis-backends.md");
    private static final Delays DELAYS =
            new Delays(Duration.ofMillis(100), Duration.ofSeconds(3), Duration.ofSeconds(2));

    private static Kit kit(Store store, Rule rule, boolean processes) {
        return new Kit(
                store,
                new Settings(
                        Clock.MACHINE,
                        DELAYS,
                        1,
                        0,
                        "tck-",
                        true,
                        Set.of(rule),
                        Duration.ZERO,
                        null,
                        processes,
                        Set.of()));
    }

    private static RuleResult judge(Store store, Rule rule, boolean processes) throws Exception {
        try (Kit kit = kit(store, rule, processes)) {
            return kit.judge(rule);
        }
    }

    @ParameterizedTest
    @EnumSource
    void bugIsFound(RedisBug bug) throws Exception {
        Rule rule = Stream.of(Rule.values())
                .filter(each -> each.number().equals(bug.rule))
                .findFirst()
                .orElseThrow();
        RuleResult result = judge(new RedisSketchStore(bug), rule, rule == Rule.R3_9 || rule == Rule.R3_10);
        assertThat(result.status()).as(result.message()).isEqualTo(Status.FAILED);
        TABLE.row(bug, bug.what, bug.rule, "a Redis server", "");
    }

    @AfterAll
    static void table() throws IOException {
        TABLE.write();
    }

    @ParameterizedTest
    @EnumSource(names = {"LOCAL_TIME", "LOCAL_NUMBERS"})
    void timeZonesAreTestedWithoutClientProcesses(RedisBug bug) throws Exception {
        assertThat(judge(new RedisSketchStore(bug), Rule.R3_9, false).status()).isEqualTo(Status.FAILED);
    }

    @Test
    void slowStoreIsNotAccused() throws Exception {
        Store slow = new RedisSketchStore(null) {
            @Override
            public void heal() {
                delayReplies(Duration.ofMillis(70));
            }
        };
        slow.faults().orElseThrow().heal();
        try (Kit kit = new Kit(
                slow,
                new Settings(
                        Clock.MACHINE,
                        DELAYS,
                        1,
                        0,
                        "tck-",
                        true,
                        Set.of(Rule.R4_3),
                        Duration.ZERO,
                        "held and free",
                        true,
                        Set.of()))) {
            RuleResult result = kit.judge(Rule.R4_3);
            assertThat(result.status()).as(result.message()).isEqualTo(Status.SKIPPED);
            assertThat(result.message()).contains("mortise.tck.scale");
        }
    }

    @Test
    void embeddedStoreIsNotTestedWithOtherClocks() throws Exception {
        assertThat(judge(new FileStore(null), Rule.R3_10, true).message()).contains("no TCP connection");
        Store declared = new RedisSketchStore(RedisBug.EXPIRY_BY_CLIENT_CLOCK) {
            @Override
            public boolean embedded() {
                return true;
            }
        };
        assertThat(judge(declared, Rule.R3_10, true).message()).contains("the store is embedded");
    }

    @Test
    void runWhoseClientProcessesCannotStartIsNeitherPassedNorComplete() throws Exception {
        Store store = new RedisSketchStore(null) {
            @Override
            public Optional<String> uri() {
                return Optional.of("nosuch://here");
            }
        };
        try (Kit kit = kit(store, Rule.R1_1, true)) {
            assertThatThrownBy(() -> kit.judge(Rule.R1_1)).hasMessageContaining("exited at startup");
            Report report = new Report(kit.outcome(), "", "", Instant.EPOCH, Duration.ZERO);
            assertThat(report.json())
                    .contains(
                            "\"verdict\": \"failed\"", "\"complete\": false", "\"aborted\": ", "\"stakes\": \"none\"");
            assertThat(report.html())
                    .contains("The run was aborted", "exited at startup")
                    .doesNotContain("&#x2713;");
        }
    }
}
