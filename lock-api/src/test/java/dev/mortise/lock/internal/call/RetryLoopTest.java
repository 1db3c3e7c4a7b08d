package dev.mortise.lock.internal.call;

import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.time.Duration;
import org.junit.jupiter.api.Test;

class RetryLoopTest {
    private final RetryLoop thrice = RetryLoop.on(IOException.class, (e, attempts) -> attempts < 3);
    private int calls;

    private String fail() throws IOException {
        throw new IOException("call " + ++calls);
    }

    @Test
    void theLastFailureIsThrown() {
        assertThatThrownBy(() -> thrice.call(this::fail)).hasMessage("call 3");
        assertThatThrownBy(() -> thrice.callInterruptibly(Duration.ZERO, this::fail))
                .hasMessage("call 6");
    }

    @Test
    void anotherTypeOfFailureIsNotRetried() {
        RetryLoop other = RetryLoop.on(RuntimeException.class, (e, attempts) -> attempts < 3);
        assertThatThrownBy(() -> other.call(this::fail)).hasMessage("call 1");
    }

    @Test
    void anInterruptEndsThePause() {
        Thread.currentThread().interrupt();
        try {
            assertThatThrownBy(() -> thrice.callInterruptibly(Duration.ofSeconds(1), this::fail))
                    .isInstanceOf(InterruptedException.class);
        } finally {
            Thread.interrupted();
        }
    }
}
