package dev.mortise.lock.tck;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.concurrent.TimeUnit;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class SignalTest {
    @ParameterizedTest
    @ValueSource(strings = {"KILL", "SIGKILL", "sigkill", "9"})
    void everyUsualSpellingIsSent(String name) throws Exception {
        Process process = new ProcessBuilder("cat").start();
        try {
            Faults.signal(name, process.pid());
            assertThat(process.waitFor(30, TimeUnit.SECONDS)).isTrue();
            assertThat(process.exitValue()).isEqualTo(128 + 9);
        } finally {
            process.destroyForcibly();
        }
    }
}
