package dev.mortise.acceptance;

import dev.mortise.lock.Thorough;
import org.junit.jupiter.api.BeforeAll;

@Thorough
class RedisShedLockTest extends ShedLockSuite {
    @BeforeAll
    static void startBackend() {
        start("redis");
    }
}
