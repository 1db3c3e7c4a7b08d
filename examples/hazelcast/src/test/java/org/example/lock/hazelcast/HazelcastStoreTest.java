package org.example.lock.hazelcast;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.tck.Fault;
import dev.mortise.lock.tck.Faults;
import java.time.Duration;
import java.util.UUID;
import java.util.function.BooleanSupplier;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** A generated scenario can put an administrator's step directly after a network fault. */
class HazelcastStoreTest {
    private final HazelcastStore store = new HazelcastStore();
    private final Faults faults = store.faults().orElseThrow();

    HazelcastStoreTest() throws Exception {}

    @AfterEach
    void stop() throws Exception {
        store.close();
    }

    private boolean acquire() throws Exception {
        try (LockBackend client = store.connect(Duration.ofSeconds(20))) {
            Claim claim = Claim.of("a", UUID.randomUUID().toString(), Duration.ofHours(1));
            return client.acquire(claim, Duration.ZERO).grant().isPresent();
        }
    }

    @Test
    void evictSurvivesALostResponse() throws Exception {
        assertTrue(acquire());
        assertFalse(acquire());
        BooleanSupplier lost = faults.loseReply();
        store.evict("a");
        assertTrue(lost.getAsBoolean());
        assertTrue(acquire());
    }

    @Test
    void evictSurvivesBrokenConnections() throws Exception {
        assertTrue(acquire());
        faults.begin(Fault.CONNECTIONS_BROKEN).close();
        store.evict("a");
        assertTrue(acquire());
    }

    @Test
    void holdUpSurvivesBrokenConnections() throws Exception {
        faults.begin(Fault.CONNECTIONS_BROKEN).close();
        AutoCloseable held = faults.holdUp("a").orElseThrow();
        faults.begin(Fault.CONNECTIONS_BROKEN).close();
        held.close();
        assertTrue(acquire());
    }
}
