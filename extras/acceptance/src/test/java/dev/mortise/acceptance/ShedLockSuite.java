package dev.mortise.acceptance;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.LockClient;
import dev.mortise.lock.shedlock.MortiseLockProvider;
import java.time.Duration;
import java.time.Instant;
import net.javacrumbs.shedlock.core.ExtensibleLockProvider;
import net.javacrumbs.shedlock.test.support.AbstractExtensibleLockProviderIntegrationTest;
import org.junit.jupiter.api.AfterAll;

/** Runs ShedLock's own provider tests, none of them overridden. Each subclass uses one backend. */
abstract class ShedLockSuite extends AbstractExtensibleLockProviderIntegrationTest {
    /** Static, because the suite needs a new instance, with a new lock name, for each test. */
    private static LiveBackend backend;

    private static LockClient client;
    private static LockClient observer;

    private final ExtensibleLockProvider provider = new MortiseLockProvider(client);

    static void start(String kind) {
        backend = LiveBackend.start(kind);
        client = LockClient.connect(backend.uri());
        observer = LockClient.connect(backend.uri());
    }

    @AfterAll
    static void stop() throws Exception {
        client.close();
        observer.close();
        backend.close();
    }

    @Override
    protected ExtensibleLockProvider getLockProvider() {
        return provider;
    }

    private static boolean isLocked(String name) {
        return observer.holder(name).isPresent()
                || observer.job(name).mark().filter(Instant.now()::isBefore).isPresent();
    }

    @Override
    protected void assertLocked(String name) {
        assertThat(isLocked(name)).isTrue();
    }

    /** The release after lockAtMostFor is a request, which takes a moment. No lease here expires that soon. */
    @Override
    protected void assertUnlocked(String name) {
        await().pollDelay(Duration.ZERO).atMost(Duration.ofSeconds(5)).until(() -> !isLocked(name));
    }
}
