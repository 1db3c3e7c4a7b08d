package dev.mortise.acceptance;

import org.junit.jupiter.api.BeforeAll;

class RedisShedLockTest extends ShedLockSuite {
    @BeforeAll
    static void startBackend() {
        start("redis");
    }
}
