package dev.mortise.lock.tck;

import dev.mortise.lock.InMemoryBackend;
import dev.mortise.lock.spi.LockBackend;
import org.junit.jupiter.api.Tag;

/** The in-memory backend follows all rules. */
@Tag("both-tiers")
class MemoryTest extends LockTck {
    @Override
    protected Store store() {
        InMemoryBackend memory = new InMemoryBackend();
        return new Store() {
            @Override
            public LockBackend connect() {
                return memory;
            }

            @Override
            public void evict(String name) {
                memory.evict(name);
            }
        };
    }
}
