package dev.mortise.acceptance;

import dev.mortise.lock.RealTime;
import org.junit.jupiter.api.BeforeAll;

@RealTime
class RedisShedLockTest extends ShedLockSuite {
    @BeforeAll
    static void startBackend() {
        start("redis");
    }
}
