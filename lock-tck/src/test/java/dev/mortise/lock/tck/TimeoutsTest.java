package dev.mortise.lock.tck;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.QuietLog;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.spi.Attempt;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.tck.internal.model.Clock;
import dev.mortise.lock.tck.internal.model.Delays;
import dev.mortise.lock.tck.internal.model.Rule;
import dev.mortise.lock.tck.internal.rules.RuleTest;
import dev.mortise.lock.tck.internal.rules.RuleTest.Method;
import dev.mortise.lock.tck.internal.run.Clients;
import dev.mortise.lock.tck.internal.run.Deployment;
import dev.mortise.lock.tck.internal.run.ForwardingBackend;
import dev.mortise.lock.tck.internal.run.ProxyControls;
import dev.mortise.lock.tck.internal.run.RuleResult;
import dev.mortise.lock.tck.internal.run.RuleResult.Status;
import dev.mortise.lock.tck.internal.run.Settings;
import dev.mortise.lock.tck.internal.run.Trials;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Proxy;
import java.time.Duration;
import java.util.EnumSet;
import java.util.List;
import java.util.OptionalLong;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;

/** A correct backend passes although some of its calls time out, and the retries hide no bug. */
@Thorough
@ExtendWith(QuietLog.class)
class TimeoutsTest {
    private static final Delays DELAYS = new Delays(Duration.ofMillis(150), Duration.ofSeconds(10));
    private static final Set<String> REQUESTS =
            Set.of("acquire", "renew", "release", "adopt", "detached", "advance", "holder", "holders");

    private static LockStoreException timeout() {
        return LockStoreException.transientFailure("model", "no response", "retry", true, null);
    }

    /** One call in a hundred times out, before or after it takes effect. */
    private static Store busy(Store store, long seed) {
        Random random = new Random(seed);
        return new WrappedStore(store, backend -> {
            if (random.nextInt(100) == 0) {
                throw timeout();
            }
            return (LockBackend) Proxy.newProxyInstance(
                    LockBackend.class.getClassLoader(),
                    new Class<?>[] {LockBackend.class},
                    (proxy, method, arguments) -> {
                        int fate = REQUESTS.contains(method.getName()) ? random.nextInt(200) : 2;
                        try {
                            Object result = fate == 0 ? null : method.invoke(backend, arguments);
                            if (fate < 2) {
                                throw timeout();
                            }
                            return result;
                        } catch (InvocationTargetException e) {
                            throw e.getCause();
                        }
                    });
        });
    }

    /** Odd seeds test the optional features, and even seeds the faults. */
    @ParameterizedTest
    @ValueSource(longs = {1, 2, 3})
    void occasionalTimeoutsBreakNoRule(long seed) throws Exception {
        Store store =
                seed % 2 == 1 ? new MemoryTest().store() : new SketchStore(Clock.MACHINE, null, Duration.ofMillis(3));
        Set<Rule> rules = EnumSet.allOf(Rule.class);
        rules.removeAll(RuleTest.rules(Method.ROUTINE, Method.NONE));
        try (Kit kit = new Kit(busy(store, seed), Settings.dedicated(Clock.MACHINE, DELAYS, seed * 100, 20, rules))) {
            for (Rule rule : rules) {
                kit.judge(rule);
            }
            assertThat(kit.outcome().failures()).extracting(RuleResult::message).isEmpty();
            for (Rule rule : List.of(Rule.R0_4, Rule.R1_1, Rule.R1_4, Rule.R4_3, Rule.R4_9)) {
                assertThat(kit.judge(rule).status()).as(rule.number()).isEqualTo(Status.PASSED);
            }
        }
    }

    /** The model must allow for an unknown outcome at any step. */
    @Test
    void timeoutsBreakNoRuleOfTheModel() throws Exception {
        VirtualClock clock = new VirtualClock();
        Set<Rule> rules = RuleTest.rules(Method.SCENARIOS);
        rules.addAll(Set.of(Rule.R3_1, Rule.R5_3));
        Store store = busy(new SketchStore(clock, null, Duration.ofMillis(3)), 1);
        try (Kit kit = new Kit(store, Settings.dedicated(clock, DELAYS, 1, 3000, rules))) {
            for (Rule rule : rules) {
                kit.judge(rule);
            }
            assertThat(kit.outcome().failures()).extracting(RuleResult::message).isEmpty();
        }
    }

    @ParameterizedTest
    @EnumSource(names = {"R4_3", "R4_9"})
    void aWaitThatTimesOutCountsOnlyIfThatPersists(Rule rule) throws Exception {
        assertThat(FeatureRulesTest.judge(waitsTimeOut(1), rule).status()).isEqualTo(Status.PASSED);
        RuleResult persistent = FeatureRulesTest.judge(waitsTimeOut(Integer.MAX_VALUE), rule);
        assertThat(persistent.status()).isEqualTo(Status.FAILED);
        assertThat(persistent.message()).contains("no response");
    }

    private static Store waitsTimeOut(int times) {
        AtomicInteger left = new AtomicInteger(times);
        return new WrappedStore(new MemoryTest().store(), backend -> new ForwardingBackend(backend) {
            @Override
            public Attempt acquire(Claim claim, Duration patience) throws InterruptedException {
                if (!patience.isZero() && left.getAndDecrement() > 0) {
                    throw timeout();
                }
                return super.acquire(claim, patience);
            }
        });
    }

    @Test
    void twoHoldersCountAlthoughACallTimedOut() throws Exception {
        AtomicInteger calls = new AtomicInteger();
        Store store = new WrappedStore(new MemoryTest().store(), backend -> new ForwardingBackend(backend) {
            @Override
            public Attempt acquire(Claim claim, Duration patience) throws InterruptedException {
                return switch (calls.incrementAndGet()) {
                    case 1 -> throw timeout();
                    case 3 -> Attempt.granted(claim.granted(claim.lease(), 99, System.nanoTime()));
                    default -> super.acquire(claim, patience);
                };
            }
        });
        assertThat(FeatureRulesTest.judge(store, Rule.R4_1).message()).contains("a held lock was granted");
    }

    @ParameterizedTest
    @ValueSource(ints = {0, 1})
    void aCircuitBreakerThatOpensOnceIsNoConflict(int failingClient) throws Exception {
        Set<String> names = ConcurrentHashMap.newKeySet();
        AtomicInteger races = new AtomicInteger();
        AtomicInteger clients = new AtomicInteger();
        Store store = new WrappedStore(new MemoryTest().store(), backend -> new ForwardingBackend(backend) {
            private final boolean fails = clients.incrementAndGet() % 2 == failingClient;
            private volatile long closesAt = System.nanoTime();

            @Override
            public Attempt acquire(Claim claim, Duration patience) throws InterruptedException {
                if (!names.add(claim.name()) && fails && races.incrementAndGet() == 50) {
                    closesAt = System.nanoTime() + Duration.ofMillis(500).toNanos();
                }
                if (System.nanoTime() - closesAt < 0) {
                    throw timeout();
                }
                return super.acquire(claim, patience);
            }
        });
        assertThat(trial(store, Rule.R0_4).status()).isEqualTo(Status.PASSED);
        assertThat(races).hasValueGreaterThan(50);
    }

    @Test
    void loginsOfAGrowingPoolThatTimeOutAreNoConflict() throws Exception {
        AtomicInteger failedLogins = new AtomicInteger();
        Store store = new WrappedStore(new MemoryTest().store(), backend -> new ForwardingBackend(backend) {
            private final Semaphore connections = new Semaphore(1);

            @Override
            public Attempt acquire(Claim claim, Duration patience) throws InterruptedException {
                try {
                    if (!connections.tryAcquire()) {
                        failedLogins.incrementAndGet();
                        throw timeout(); // The new connection comes too late, and serves the next call.
                    }
                    LockSupport.parkNanos(2_000_000); // The request takes this long.
                    return super.acquire(claim, patience);
                } finally {
                    connections.release();
                }
            }
        });
        assertThat(trial(store, Rule.R0_4).status()).isEqualTo(Status.PASSED);
        assertThat(failedLogins).hasPositiveValue();
    }

    @Test
    void aDuplicateKeyInARaceIsNotBlamedOnNamesOwnersOrLeases() throws Exception {
        Set<String> rows = ConcurrentHashMap.newKeySet();
        Store store = new WrappedStore(new MemoryTest().store(), backend -> new ForwardingBackend(backend) {
            @Override
            public Attempt acquire(Claim claim, Duration patience) throws InterruptedException {
                // Each play has new names, so half of the races pass.
                if (claim.name().hashCode() % 2 == 0 && !rows.contains(claim.name())) {
                    LockSupport.parkNanos(5_000_000); // The time between the select and the insert.
                    if (!rows.add(claim.name())) {
                        throw LockStoreException.permanentFailure("model", "duplicate key", "retry", false, null);
                    }
                }
                return super.acquire(claim, patience);
            }
        });
        for (int run = 0; run < 20; run++) {
            Settings settings =
                    FirstFailureTest.replay("names 1; owners 1; leases 1; race a", Rule.R1_4, Rule.R2_7, Rule.R3_11);
            assertThat(FirstFailureTest.failures(store, settings))
                    .extracting(RuleResult::message)
                    .isEmpty();
        }
        assertThat(trial(store, Rule.R0_4).message()).contains("duplicate key");
    }

    @Test
    void aFirstAdvanceThatTimesOutInEveryClientIsRetried() throws Exception {
        Store store = new WrappedStore(new MemoryTest().store(), backend -> new ForwardingBackend(backend) {
            private final AtomicBoolean connected = new AtomicBoolean();

            @Override
            public OptionalLong advance(Claim by, long from, long to) {
                if (!connected.getAndSet(true)) {
                    throw timeout();
                }
                return super.advance(by, from, to);
            }
        });
        assertThat(trial(store, Rule.R9_1).status()).isEqualTo(Status.PASSED);
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aTokenThatIsDrawnBeforeTheLockIsFoundAlthoughAClientTimesOut(boolean timesOut) throws Exception {
        AtomicLong sequence = new AtomicLong();
        Store store = new WrappedStore(new MemoryTest().store(), backend -> new ForwardingBackend(backend) {
            @Override
            public Attempt acquire(Claim claim, Duration patience) throws InterruptedException {
                if (timesOut && Thread.currentThread().getName().equals("lock-tck-0")) {
                    throw timeout();
                }
                long token = sequence.incrementAndGet();
                LockSupport.parkNanos(token % 3 * 500_000); // The time between the two requests.
                Attempt attempt = super.acquire(claim, Duration.ZERO);
                return attempt.grant()
                        .map(grant -> Attempt.granted(claim.granted(grant.lease(), token, grant.since())))
                        .orElse(attempt);
            }
        });
        assertThat(trial(store, Rule.R5_3).message()).contains("after a holder with token");
    }

    @ParameterizedTest
    @CsvSource({"true, 50", "false, 20"})
    void writesOrReadsThatTimeOutAreNoConflictOfMarks(boolean writes, int oneIn) throws Exception {
        AtomicInteger calls = new AtomicInteger();
        Store store = new WrappedStore(new MemoryTest().store(), backend -> new ForwardingBackend(backend) {
            @Override
            public OptionalLong advance(Claim by, long from, long to) {
                if ((from >= 0) == writes && calls.incrementAndGet() % oneIn == 0) {
                    throw timeout();
                }
                return super.advance(by, from, to);
            }
        });
        assertThat(FeatureRulesTest.judge(store, Rule.R9_3).status()).isEqualTo(Status.PASSED);
    }

    /** Runs only the rule's dedicated test. */
    private static RuleResult trial(Store store, Rule rule) throws Exception {
        Settings settings = Settings.dedicated(Clock.MACHINE, DELAYS, 1, 0, Set.of(rule));
        Clients clients = new Clients(store, settings, new Deployment());
        try {
            return new Trials(
                            store,
                            settings,
                            clients,
                            new ProxyControls(TcpProxy::jitterRequests, TcpProxy::dropReplies))
                    .judge(rule, RuleTest.of(rule).trial());
        } finally {
            clients.close();
        }
    }
}
