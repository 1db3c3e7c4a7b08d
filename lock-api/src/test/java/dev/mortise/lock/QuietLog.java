package dev.mortise.lock;

import java.util.List;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.logging.ConsoleHandler;
import java.util.logging.Filter;
import java.util.logging.Logger;
import org.junit.jupiter.api.extension.AfterAllCallback;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.BeforeAllCallback;
import org.junit.jupiter.api.extension.ExtensionContext;

/**
 * Keeps log records off the console while a test class runs that expects warnings: {@code @ExtendWith(QuietLog.class)}.
 * Other handlers still receive the records. If a test fails, its messages are printed without their stack traces.
 */
public final class QuietLog implements BeforeAllCallback, AfterEachCallback, AfterAllCallback {
    private final Queue<String> withheld = new ConcurrentLinkedQueue<>();

    @Override
    public void beforeAll(ExtensionContext context) {
        filterConsole(entry -> {
            withheld.add(entry.getLevel() + ": " + entry.getMessage());
            return false;
        });
    }

    @Override
    public void afterEach(ExtensionContext context) {
        if (context.getExecutionException().isPresent()) {
            withheld.forEach(System.err::println);
        }
        withheld.clear();
    }

    @Override
    public void afterAll(ExtensionContext context) {
        filterConsole(null);
    }

    private static void filterConsole(Filter filter) {
        List.of(Logger.getLogger("").getHandlers()).stream()
                .filter(ConsoleHandler.class::isInstance)
                .forEach(console -> console.setFilter(filter));
    }
}
