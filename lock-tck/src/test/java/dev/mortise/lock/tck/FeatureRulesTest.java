package dev.mortise.lock.tck;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.InMemoryBackend;
import dev.mortise.lock.RealTime;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.tck.internal.model.Clock;
import dev.mortise.lock.tck.internal.model.Delays;
import dev.mortise.lock.tck.internal.model.Rule;
import dev.mortise.lock.tck.internal.run.ForwardingBackend;
import dev.mortise.lock.tck.internal.run.RuleResult;
import dev.mortise.lock.tck.internal.run.Settings;
import java.time.Duration;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** Tests chapter 9 on a model. {@link WrongBackendsTest} shows that each rule detects its bug. */
@RealTime
class FeatureRulesTest {
    static RuleResult judge(Store store, Rule rule) throws Exception {
        Delays delays = new Delays(Duration.ofMillis(150), Duration.ofSeconds(2));
        try (Kit kit = new Kit(store, Settings.dedicated(Clock.MACHINE, delays, 1, 0, Set.of(rule)))) {
            return kit.judge(rule);
        }
    }

    @ParameterizedTest
    @EnumSource(names = "R9_.*", mode = EnumSource.Mode.MATCH_ALL)
    void correctBackendPasses(Rule rule) throws Exception {
        RuleResult result = judge(new FeatureStore(null), rule);
        assertThat(result.status()).as(result.message()).isEqualTo(RuleResult.Status.PASSED);
    }

    /** A wrapper that forwards the guarantees but not the optional methods does not fail its build. */
    @ParameterizedTest
    @EnumSource(names = {"R9_1", "R9_8"})
    void missingMethodIsAKnownFailure(Rule rule) throws Exception {
        RuleResult result = judge(new RoutineStore(null), rule);
        assertThat(result.status()).isEqualTo(RuleResult.Status.KNOWN);
        assertThat(result.message()).contains("implement or forward LockBackend.");
    }

    @Test
    void aBackendWithoutDetachedIsNotExcused() throws Exception {
        InMemoryBackend memory = new InMemoryBackend();
        Store store = new Store() {
            @Override
            public LockBackend connect() {
                return new ForwardingBackend(memory) {
                    @Override
                    public void close() {
                        memory.holders("", 1000).keySet().forEach(memory::evict);
                    }
                };
            }

            @Override
            public void evict(String name) {}
        };
        assertThat(judge(store, Rule.R9_10).status()).isEqualTo(RuleResult.Status.FAILED);
    }

    @ParameterizedTest
    @EnumSource(names = "R9_[1-9]", mode = EnumSource.Mode.MATCH_ALL)
    void undeclaredFeatureIsSkipped(Rule rule) throws Exception {
        RuleResult result = judge(new SketchStore(Clock.MACHINE, null, Duration.ZERO), rule);
        assertThat(result.status()).isEqualTo(RuleResult.Status.SKIPPED);
        assertThat(result.message()).endsWith("is not declared");
    }
}
