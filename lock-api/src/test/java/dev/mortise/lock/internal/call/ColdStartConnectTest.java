package dev.mortise.lock.internal.call;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.mortise.lock.LockStoreException;
import java.io.IOException;
import java.time.Duration;
import java.util.concurrent.TimeUnit;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

final class ColdStartConnectTest {
    private static final LockStoreException TRANSIENT =
            new LockStoreException("store", "open: no response", "check the server", true, new IOException());

    private long now;
    private int attempts;
    private long loadedClasses = 5_000;
    private int classesOfFirstAttempt;
    private int classesOfEachRetry;

    /** Each attempt fails after its number of milliseconds, and the one after the last succeeds. */
    private String connect(LockStoreException failure, long... millis) {
        return ColdStartConnect.connect(
                () -> {
                    if (attempts == millis.length) {
                        return "connected";
                    }
                    loadedClasses += attempts == 0 ? classesOfFirstAttempt : classesOfEachRetry;
                    now += TimeUnit.MILLISECONDS.toNanos(millis[attempts++]);
                    throw failure;
                },
                Duration.ofMillis(250),
                () -> now,
                () -> loadedClasses);
    }

    @Test
    void aFirstAttemptLongerThanTheWindowIsRetried() {
        assertThat(connect(TRANSIENT, 5_000)).isEqualTo("connected");
    }

    @Test
    void aTimeoutAfterAQuarterOfTheCallTimeoutIsRetried() {
        assertThat(connect(TRANSIENT, 500, 63, 63)).isEqualTo("connected");
    }

    @Test
    void retriesEndWithTheWindow() {
        assertThatThrownBy(() -> connect(TRANSIENT, 5_000, 1_500, 1_500, 1_500)).isSameAs(TRANSIENT);
        assertThat(attempts).isEqualTo(3);
    }

    @Test
    void aSilentStoreIsTriedTwiceAtTheDefaultTimeout() {
        assertThatThrownBy(() -> connect(TRANSIENT, 3_000, 3_000, 3_000)).isSameAs(TRANSIENT);
        assertThat(attempts).isEqualTo(2);
    }

    @ParameterizedTest
    @CsvSource({"49, 2", "50, 11"})
    void aJvmThatLoadsManyClassesInItsRetryGoesOnFor30Seconds(int classes, int expectedAttempts) {
        classesOfEachRetry = classes;
        long[] silent = LongStream.generate(() -> 3_000).limit(20).toArray();
        assertThatThrownBy(() -> connect(TRANSIENT, silent)).isSameAs(TRANSIENT);
        assertThat(attempts).isEqualTo(expectedAttempts);
    }

    @Test
    void aSlowJvmConnectsOnceItHasLoadedTheDriver() {
        classesOfEachRetry = 300;
        assertThat(connect(TRANSIENT, 3_000, 3_000, 3_000, 3_000)).isEqualTo("connected");
    }

    /** Every JVM loads the driver then. */
    @Test
    void theClassesOfTheFirstAttemptDoNotCount() {
        classesOfFirstAttempt = 2_000;
        assertThatThrownBy(() -> connect(TRANSIENT, 3_000, 3_000, 3_000)).isSameAs(TRANSIENT);
        assertThat(attempts).isEqualTo(2);
    }

    @Test
    void aQuickFailureEndsTheRetriesOfASlowJvm() {
        classesOfEachRetry = 300;
        assertThatThrownBy(() -> connect(TRANSIENT, 3_000, 3_000, 5, 3_000)).isSameAs(TRANSIENT);
        assertThat(attempts).isEqualTo(3);
    }

    @Test
    void anInterruptedThreadIsNotRetriedAndKeepsItsFlag() {
        Thread.currentThread().interrupt();
        try {
            assertThatThrownBy(() -> connect(TRANSIENT, 500)).isSameAs(TRANSIENT);
            assertThat(Thread.currentThread().isInterrupted()).isTrue();
        } finally {
            Thread.interrupted();
        }
    }

    @Test
    void aQuickFailureIsNotRetried() {
        assertThatThrownBy(() -> connect(TRANSIENT, 5)).isSameAs(TRANSIENT);
    }

    @Test
    void aPermanentFailureIsNotRetried() {
        LockStoreException refused =
                LockStoreException.permanentFailure("store", "open: login refused", "check the password", false, null);
        assertThatThrownBy(() -> connect(refused, 500)).isSameAs(refused);
    }
}
