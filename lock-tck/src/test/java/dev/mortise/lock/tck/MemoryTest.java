package dev.mortise.lock.tck;

import dev.mortise.lock.InMemoryBackend;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.tck.testing.StoreTck;
import java.util.Map;

/** The in-memory backend follows all rules. */
class MemoryTest extends StoreTck {
    @Override
    protected Store store() {
        InMemoryBackend memory = new InMemoryBackend();
        return new Store() {
            @Override
            public LockBackend connect() {
                return memory;
            }

            @Override
            public Map<String, String> about() {
                return Map.of("store", "In memory");
            }

            @Override
            public void evict(String name) {
                memory.evict(name);
            }
        };
    }
}
