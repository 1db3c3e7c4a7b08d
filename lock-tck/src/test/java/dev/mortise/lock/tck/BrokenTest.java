package dev.mortise.lock.tck;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.mortise.lock.InMemoryBackend;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Consistency;
import dev.mortise.lock.spi.Guarantees;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.StoreEvent;
import dev.mortise.lock.tck.internal.run.ForwardingBackend;
import java.time.Duration;
import java.util.Map;
import java.util.Objects;
import java.util.OptionalLong;
import java.util.concurrent.Callable;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.UnaryOperator;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests {@link LockTck#broken}. */
class BrokenTest {
    @Test
    void oneRunNamesAllUncausedEvents() throws Exception {
        InMemoryBackend memory = new InMemoryBackend();
        Guarantees declared = Guarantees.builder(Consistency.BEST_EFFORT)
                .exclusionSurvives(StoreEvent.STORE_RESTART)
                .tokensSurvive(StoreEvent.FAILOVER)
                .leases(Duration.ofMillis(1), Duration.ofDays(1), Duration.ofMillis(1))
                .freedWithin(memory.guarantees()::freedWithin)
                .outlivesClient(true)
                .build();
        Store store = new Store() {
            @Override
            public LockBackend connect() {
                return new ForwardingBackend(memory) {
                    @Override
                    public Guarantees guarantees() {
                        return declared;
                    }
                };
            }

            @Override
            public void evict(String name) {
                memory.evict(name);
            }
        };
        assertThat(LockTck.broken(store, "6.1").get("6.1"))
                .contains("STORE_RESTART is declared", "FAILOVER is declared");
    }

    @Thorough
    @ParameterizedTest
    @ValueSource(ints = {1, 5})
    void oneTimeoutOfAConnectDoesNotAbortTheRun(int failing) throws Exception {
        AtomicInteger connects = new AtomicInteger();
        Store store = memory(backend -> {
            if (connects.incrementAndGet() == failing) {
                throw LockStoreException.transientFailure("memory", "connect: no response", "retry", false, null);
            }
            return backend;
        });
        assertThat(inShortMode(() -> LockTck.broken(store, "1.1"))).isEmpty();
        assertThat(connects).hasValueGreaterThan(failing);
    }

    @Thorough
    @Test
    void shortRunOmitsARuleUnlessItIsListed() throws Exception {
        UnaryOperator<LockBackend> swallowsInterrupts = backend -> new ForwardingBackend(backend) {
            @Override
            public OptionalLong advance(Claim by, long from, long to) {
                Thread.interrupted();
                return super.advance(by, from, to);
            }
        };
        assertThat(inShortMode(() -> LockTck.broken(memory(swallowsInterrupts))))
                .isEmpty();
        assertThat(inShortMode(() -> LockTck.broken(memory(swallowsInterrupts), "9.5")))
                .containsOnlyKeys("9.5");
    }

    @Test
    void anErrorIsNotWrapped() {
        Error missing = new NoClassDefFoundError("a driver");
        assertThatThrownBy(() -> LockTck.broken(memory(backend -> {
                    throw missing;
                })))
                .isSameAs(missing);
    }

    private static Map<String, String> inShortMode(Callable<Map<String, String>> run) throws Exception {
        String before = Objects.requireNonNullElse(System.setProperty("mortise.tck.short", "true"), "false");
        try {
            return run.call();
        } finally {
            System.setProperty("mortise.tck.short", before);
        }
    }

    private static Store memory(UnaryOperator<LockBackend> client) {
        InMemoryBackend memory = new InMemoryBackend();
        return new Store() {
            @Override
            public LockBackend connect() {
                return client.apply(memory);
            }

            @Override
            public void evict(String name) {
                memory.evict(name);
            }
        };
    }
}
