package dev.mortise.lock.tck;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.spi.Attempt;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.Renewal;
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
import java.util.Collection;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.LockSupport;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** What an author reads first: the progress, the first rule and its scenario. */
@Thorough
class FirstFailureTest {
    private static final Delays DELAYS = new Delays(Duration.ofMillis(150), Duration.ofSeconds(1));

    static List<RuleResult> failures(Store store, Settings settings) throws Exception {
        try (Kit kit = new Kit(store, settings)) {
            for (Rule rule : settings.asked()) {
                kit.judge(rule);
            }
            return kit.outcome().failures();
        }
    }

    private static List<RuleResult> failures(Store store) throws Exception {
        Set<Rule> rules = RuleTest.rules(Method.SCENARIOS, Method.CUTS);
        rules.add(Rule.R3_1);
        return failures(store, Settings.dedicated(Clock.MACHINE, DELAYS, 1, 20, rules));
    }

    private static Store sketch(Wrong wrong) {
        return new SketchStore(Clock.MACHINE, wrong, Duration.ofMillis(3));
    }

    /** Leaves no time for shrinking. */
    static Settings replay(String script, Rule... rules) {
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

    /** Chapters 0 to 4, without the rules that need client processes. */
    private static Stream<Rule> brokenBasics(UnaryOperator<LockBackend> wrapper) throws Exception {
        Set<Rule> rules = EnumSet.range(Rule.R0_1, Rule.R4_9);
        rules.removeIf(rule -> !RuleTest.isInShortRun(rule));
        Store store = new WrappedStore(new MemoryTest().store(), wrapper);
        return failures(store, Settings.dedicated(Clock.MACHINE, DELAYS, 1, 20, rules)).stream()
                .map(RuleResult::rule);
    }

    private static LockStoreException conflict() {
        return LockStoreException.transientFailure("model", "conflict", "retry", false, null);
    }

    @Test
    void anExceptionAtALostRaceComesBeforeTheWaitsThatItFails() throws Exception {
        Set<String> writing = ConcurrentHashMap.newKeySet();
        Map<String, Thread> firstWaiters = new ConcurrentHashMap<>();
        assertThat(brokenBasics(backend -> new ForwardingBackend(backend) {
                    @Override
                    public Attempt acquire(Claim claim, Duration patience) throws InterruptedException {
                        // Waiters poll, so their writes need not overlap. All but the first lose in any case.
                        Thread caller = Thread.currentThread();
                        boolean laterWaiter = !patience.isZero()
                                && firstWaiters.computeIfAbsent(claim.name(), name -> caller) != caller;
                        if (laterWaiter || !writing.add(claim.name())) {
                            throw conflict();
                        }
                        try {
                            LockSupport.parkNanos(2_000_000); // The write takes this long.
                            return super.acquire(claim, patience);
                        } finally {
                            writing.remove(claim.name());
                        }
                    }
                }))
                .startsWith(Rule.R0_4)
                .contains(Rule.R4_3);
    }

    @Test
    void aFirstRenewalThatThrowsInEveryClientIsFound() throws Exception {
        assertThat(brokenBasics(backend -> new ForwardingBackend(backend) {
                    private final AtomicBoolean prepared = new AtomicBoolean();

                    @Override
                    public Renewal renew(Collection<Grant> grants) {
                        if (!prepared.getAndSet(true)) {
                            throw conflict();
                        }
                        return super.renew(grants);
                    }
                }))
                .startsWith(Rule.R0_4);
    }

    @Test
    void aReleaseThatThrowsForAnExpiredClaimIsNotBlamedOnAWait() throws Exception {
        assertThat(brokenBasics(backend -> new ForwardingBackend(backend) {
                    private final Set<Claim> unreleased = ConcurrentHashMap.newKeySet();

                    @Override
                    public Attempt acquire(Claim claim, Duration patience) throws InterruptedException {
                        Attempt attempt = super.acquire(claim, patience);
                        attempt.grant().ifPresent(grant -> unreleased.add(claim));
                        return attempt;
                    }

                    @Override
                    public boolean release(Claim claim) {
                        boolean live = super.release(claim);
                        if (live) {
                            unreleased.remove(claim);
                        } else if (unreleased.contains(claim)) {
                            throw conflict();
                        }
                        return live;
                    }
                }))
                .startsWith(Rule.R0_4);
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
