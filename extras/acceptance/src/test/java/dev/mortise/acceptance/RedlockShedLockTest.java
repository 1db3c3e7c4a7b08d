package dev.mortise.acceptance;

import dev.mortise.lock.Slow;
import org.junit.jupiter.api.BeforeAll;

@Slow("runs the same suite as on Redis")
class RedlockShedLockTest extends ShedLockSuite {
    @BeforeAll
    static void startBackend() {
        start("redlock");
    }
}
