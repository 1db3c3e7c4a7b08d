package dev.mortise.lock.tck;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.InMemoryBackend;
import dev.mortise.lock.spi.Consistency;
import dev.mortise.lock.spi.Guarantees;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.StoreEvent;
import dev.mortise.lock.tck.internal.run.ForwardingBackend;
import java.time.Duration;
import org.junit.jupiter.api.Test;

class UncausedEventsTest {
    @Test
    void oneRunNamesAllOfThem() throws Exception {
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
}
