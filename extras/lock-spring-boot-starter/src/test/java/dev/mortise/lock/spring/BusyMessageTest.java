package dev.mortise.lock.spring;

import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.mockito.ArgumentMatchers.any;
import static org.mockito.Mockito.never;
import static org.mockito.Mockito.spy;
import static org.mockito.Mockito.verify;

import dev.mortise.lock.InMemoryBackend;
import dev.mortise.lock.Lease;
import dev.mortise.lock.LockClient;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** What a {@link LockBusyException} tells an operator. */
class BusyMessageTest extends Fixture {
    static class Impatient {
        @Locked(name = "a", patience = "0")
        public void run() {}
    }

    @Test
    void itNamesTheStoreWithoutSecretsAndTheWayToTheHolder(@TempDir Path folder) {
        String uri = "jdbc:h2:file:" + folder.resolve("h2");
        starter()
                .withPropertyValues("mortise.uri=" + uri + ";USER=app;PASSWORD=hunter2")
                .withBean(Impatient.class)
                .run(context -> {
                    try (Lease held =
                            context.getBean(LockClient.class).lock("a").acquire()) {
                        assertThatThrownBy(context.getBean(Impatient.class)::run)
                                .isInstanceOf(LockBusyException.class)
                                .hasMessageContainingAll(uri, "mortise status NAME --store", "docs/stuck-lock.md")
                                .hasMessageNotContaining("hunter2");
                    }
                });
    }

    @Test
    void itCostsNoReadOfTheHolder() {
        InMemoryBackend observed = spy(store);
        starter()
                .withBean(LockClient.class, () -> LockClient.builder(observed).build())
                .withBean(Impatient.class)
                .run(context -> rival.lock("a").run(_ -> {
                    assertThatThrownBy(context.getBean(Impatient.class)::run).isInstanceOf(LockBusyException.class);
                    verify(observed, never()).holder(any());
                }));
    }
}
