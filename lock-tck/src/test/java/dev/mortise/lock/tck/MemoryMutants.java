package dev.mortise.lock.tck;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.tck.internal.model.Rule;
import dev.mortise.lock.tck.internal.run.RuleResult;
import dev.mortise.lock.tck.internal.run.Settings;
import java.util.EnumSet;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** The only test of the profile {@code mutation}: one run of the kit, up to its first failure. Surefire ignores it. */
class MemoryMutants {
    @Test
    @Timeout(600)
    void noRuleIsBroken() throws Exception {
        Settings settings =
                Settings.fromSystemProperties(EnumSet.allOf(Rule.class)).tolerating(Settings.ROUTINE);
        try (Kit kit = new Kit(new MemoryTest().store(), settings)) {
            for (Rule rule : Rule.values()) {
                if (rule.scope != Rule.Scope.CLIENT) {
                    RuleResult result = kit.judge(rule);
                    assertThat(result.status()).as(result.message()).isNotEqualTo(RuleResult.Status.FAILED);
                }
            }
        }
    }
}
