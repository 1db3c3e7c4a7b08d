package dev.mortise.lock.tck;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.Stopwatch;
import dev.mortise.lock.tck.testing.Latency;
import java.time.Duration;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.Test;

class LatencyTest {
    @Test
    void aLeftoverPermitDoesNotShortenTheDelay() {
        Duration delay = Duration.ofMillis(100);
        Stopwatch watch = Stopwatch.start();
        LockSupport.unpark(Thread.currentThread());
        Latency.inject(delay);
        assertThat(watch.elapsed()).isGreaterThanOrEqualTo(delay);
    }

    @Test
    void anInterruptEndsTheDelayAndStaysSet() {
        Stopwatch watch = Stopwatch.start();
        Thread.currentThread().interrupt();
        Latency.inject(Duration.ofMinutes(1));
        assertThat(Thread.interrupted()).isTrue();
        watch.assertWithin(Duration.ZERO);
    }
}
