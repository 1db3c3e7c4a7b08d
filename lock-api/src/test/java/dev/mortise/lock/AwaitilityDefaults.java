package dev.mortise.lock;

import java.time.Duration;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.extension.BeforeAllCallback;
import org.junit.jupiter.api.extension.ExtensionContext;

/**
 * Sets Awaitility's defaults; JUnit finds this extension in all modules. The timeout is a minute, because a server can
 * need more than the usual ten seconds to start on a busy machine. Polling starts at once and backs off to 100 ms,
 * because most conditions hold much sooner than that.
 */
public final class AwaitilityDefaults implements BeforeAllCallback {
    private static final long SELDOM = 100;

    @Override
    public void beforeAll(ExtensionContext context) {
        Awaitility.setDefaultTimeout(Duration.ofMinutes(1));
        Awaitility.setDefaultPollDelay(Duration.ZERO);
        Awaitility.setDefaultPollInterval(
                (count, previous) -> Duration.ofMillis(Math.min(SELDOM, 2L << Math.min(count, 10))));
    }
}
