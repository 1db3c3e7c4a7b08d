package dev.mortise.lock.jdbc;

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
    private static final PostgresServer SERVER = new PostgresServer();

    @ParameterizedTest
    @EnumSource
    void aVirtualThreadGetsTheInterruptAndNoFailureOfTheStore(RecipeCall call) throws InterruptedException {
        call.assertInterruptsAreThrown(SERVER.url() + "?user=test");
    }
}
