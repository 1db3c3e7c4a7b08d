package dev.mortise.lock.tck;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.RealTime;
import dev.mortise.lock.spi.Attempt;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.tck.internal.model.Clock;
import dev.mortise.lock.tck.internal.model.Delays;
import dev.mortise.lock.tck.internal.model.Rule;
import dev.mortise.lock.tck.internal.rules.RuleTest;
import dev.mortise.lock.tck.internal.rules.RuleTest.Method;
import dev.mortise.lock.tck.internal.run.ForwardingBackend;
import dev.mortise.lock.tck.internal.run.RuleResult;
import dev.mortise.lock.tck.internal.run.Settings;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CountDownLatch;
import org.junit.jupiter.api.Test;

/** What an author reads first: the progress, the first rule and its scenario. */
@RealTime
class FirstFailureTest {
    private static final Delays DELAYS = new Delays(Duration.ofMillis(150), Duration.ofSeconds(1));

    private static List<RuleResult> failures(Store store, Settings settings) throws Exception {
        try (Kit kit = new Kit(store, settings)) {
            for (Rule rule : settings.asked()) {
                kit.judge(rule);
            }
            return kit.outcome().failures();
        }
    }

    private static List<RuleResult> failures(Store store) throws Exception {
        return failures(
                store, Settings.dedicated(Clock.MACHINE, DELAYS, 1, 20, RuleTest.rules(Method.SCENARIOS, Method.CUTS)));
    }

    private static Store sketch(Wrong wrong) {
        return new SketchStore(Clock.MACHINE, wrong, Duration.ofMillis(3));
    }

    /** Leaves no time for shrinking. */
    private static Settings replay(String script, Rule... rules) {
        return new Settings(
                Clock.MACHINE,
                new Delays(Duration.ofSeconds(30), Duration.ZERO),
                1,
                0,
                "tck-",
                true,
                Set.of(rules),
                Duration.ZERO,
                script,
                false,
                Set.of());
    }

    @Test
    void twoHoldersComeBeforeTheCuts() throws Exception {
        List<RuleResult> failures = failures(sketch(Wrong.REENTRANT));
        assertThat(failures).extracting(RuleResult::rule).startsWith(Rule.R1_1).contains(Rule.R7_13);
    }

    @Test
    void aLateExpiryComesBeforeTheHolderThatShowsIt() throws Exception {
        Store store = new WrappedStore(new MemoryTest().store(), backend -> new ForwardingBackend(backend) {
            @Override
            public Attempt acquire(Claim claim, Duration patience) throws InterruptedException {
                Duration kept = claim.lease().toSeconds() > 0 ? claim.lease() : Duration.ofMinutes(1);
                Attempt attempt = super.acquire(Claim.of(claim.name(), claim.owner(), kept), patience);
                return attempt.grant()
                        .map(grant -> Attempt.granted(claim.granted(claim.lease(), grant.token(), grant.since())))
                        .orElse(attempt);
            }
        });
        assertThat(failures(store))
                .extracting(RuleResult::rule)
                .startsWith(Rule.R3_1)
                .contains(Rule.R9_15);
    }

    @Test
    void aReleaseOfAnotherNameIsBlamedOnlyIfItIsNeeded() throws Exception {
        Settings settings = replay("acquire 0 a; acquire 0 b; release 0 b; acquire 1 a", Rule.R1_1, Rule.R1_3);
        assertThat(failures(sketch(Wrong.NO_CHECK), settings))
                .extracting(RuleResult::rule)
                .containsExactly(Rule.R1_1);
        assertThat(failures(sketch(Wrong.RELEASES_ALL_NAMES), settings))
                .extracting(RuleResult::rule)
                .containsExactly(Rule.R1_3, Rule.R1_1);
    }

    @Test
    void theFirstFailureIsShrunkWithoutTimeAndTheOthersAreMarked() throws Exception {
        String script = "acquire 0 a;" + "renew 0 a;".repeat(10) + "acquire 1 a; renew 1 a; release 1 a";
        List<RuleResult> failures = failures(
                sketch(Wrong.RELEASE_IGNORES_OWNER),
                replay("acquire 0 a; foreign-release 1 a; acquire 1 a;" + script, Rule.R1_1, Rule.R2_1));
        assertThat(failures.get(0).evidence().scenario().steps()).hasSize(3);
        assertThat(failures.get(0).message()).doesNotContain("not shrunk");
        assertThat(failures.get(1).message()).contains("not shrunk");
    }

    @Test
    void aSilentPhasePrintsItsCountOnTheCallersThread() throws Exception {
        CountDownLatch printed = new CountDownLatch(1);
        Store store = new WrappedStore(sketch(null), backend -> new ForwardingBackend(backend) {
            @Override
            public Attempt acquire(Claim claim, Duration patience) throws InterruptedException {
                printed.await();
                return super.acquire(claim, patience);
            }
        });
        Thread caller = Thread.currentThread();
        List<String> lines = new ArrayList<>();
        try (Kit kit = new Kit(store, replay("acquire 0 a", Rule.R1_1), (line, judged) -> {
            lines.add(Thread.currentThread() == caller ? line : "another thread");
            printed.countDown();
        })) {
            kit.judge(Rule.R1_1);
        }
        assertThat(lines).startsWith("scenarios: 0 of 3");
    }
}
