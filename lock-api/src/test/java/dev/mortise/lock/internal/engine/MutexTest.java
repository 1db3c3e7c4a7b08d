package dev.mortise.lock.internal.engine;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.mortise.lock.InMemoryBackend;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.TestAccess;
import dev.mortise.lock.VirtualTime;
import org.junit.jupiter.api.Test;

class MutexTest {
    @Test
    void aCallWithoutTheMutexFails() {
        VirtualTime time = new VirtualTime();
        try (LockClient client =
                LockClient.builder(new InMemoryBackend(time)).time(time).build()) {
            Engine engine = TestAccess.field(client, "engine");
            HoldTable holds = TestAccess.field(engine, "holds");

            assertThatThrownBy(() -> holds.ownHold("a")).isInstanceOf(AssertionError.class);
            assertThat(engine.holds("a")).as("the same call under the mutex").isFalse();
        }
    }
}
