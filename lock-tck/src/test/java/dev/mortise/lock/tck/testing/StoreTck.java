package dev.mortise.lock.tck.testing;

import dev.mortise.lock.tck.LockTck;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Set;
import org.junit.jupiter.api.extension.AfterAllCallback;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.extension.ExtensionContext;

/** The kit on one of our own stores. The run must also match its row of the {@link ConformanceTable}. */
@ExtendWith(StoreTck.CheckReport.class)
public abstract class StoreTck extends LockTck {
    /** None, unless a subclass lists those of its row. */
    @Override
    protected Set<String> toleratedFailures() {
        return Set.of();
    }

    /** An extension, because an {@code @AfterAll} method here would run before the superclass writes the report. */
    static final class CheckReport implements AfterAllCallback {
        @Override
        public void afterAll(ExtensionContext context) throws IOException {
            if (context.getExecutionException().isEmpty() && System.getProperty("mortise.tck.replay") == null) {
                ConformanceTable.check(Path.of(
                        "target", "lock-tck", context.getRequiredTestClass().getName() + ".json"));
            }
        }
    }
}
