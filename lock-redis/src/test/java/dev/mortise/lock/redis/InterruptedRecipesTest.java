package dev.mortise.lock.redis;

import dev.mortise.lock.QuietLog;
import dev.mortise.lock.RecipeCall;
import dev.mortise.lock.Thorough;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** An interrupt closes the socket from which a virtual thread reads. */
@Thorough
@ExtendWith(QuietLog.class)
class InterruptedRecipesTest {
    @AutoClose
    private static final RedisServer SERVER = new RedisServer();

    @ParameterizedTest
    @EnumSource
    void aVirtualThreadGetsTheInterruptAndNoFailureOfTheStore(RecipeCall call) throws InterruptedException {
        call.assertInterruptsAreThrown("redis://127.0.0.1:" + SERVER.port());
    }
}
