package dev.mortise.acceptance;

import dev.mortise.lock.Thorough;
import org.junit.jupiter.api.BeforeAll;

@Thorough("runs the same suite as on Redis")
class RedlockShedLockTest extends ShedLockSuite {
    @BeforeAll
    static void startBackend() {
        start("redlock");
    }
}
