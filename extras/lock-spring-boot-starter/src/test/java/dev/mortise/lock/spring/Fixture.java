package dev.mortise.lock.spring;

import static org.awaitility.Awaitility.await;

import dev.mortise.lock.InMemoryBackend;
import dev.mortise.lock.Lease;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.LogLines;
import dev.mortise.lock.QuietLog;
import java.time.Duration;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.extension.ExtendWith;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.autoconfigure.aop.AopAutoConfiguration;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;

/** An application's client and a rival, on one store in memory. */
@ExtendWith(QuietLog.class)
abstract class Fixture {
    final InMemoryBackend store = new InMemoryBackend();
    final LockClient rival = LockClient.builder(store).build();
    final LockClient client =
            LockClient.builder(store).lease(Duration.ofSeconds(3)).build();
    final LogLines log = new LogLines();

    static ApplicationContextRunner starter(Class<?>... more) {
        return new ApplicationContextRunner()
                .withConfiguration(AutoConfigurations.of(Stream.concat(
                                Stream.of(MortiseAutoConfiguration.class, AopAutoConfiguration.class), Stream.of(more))
                        .toArray(Class<?>[]::new)));
    }

    ApplicationContextRunner application(Class<?>... more) {
        return starter(more).withBean(LockClient.class, () -> client);
    }

    /** Ends the current method's lease, and waits until its client knows. */
    void loseLease() {
        Lease lease = CurrentLease.get();
        store.evict(lease.name());
        await().until(() -> !lease.isHeld());
    }

    boolean isHeld(String name) {
        return rival.holder(name).isPresent();
    }

    @AfterEach
    void closeFixture() {
        log.close();
        client.close();
        rival.close();
    }
}
