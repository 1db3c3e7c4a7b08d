package dev.mortise.lock.bench;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.function.LongUnaryOperator;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;

final class EnduranceTest {
    private static boolean levelsOff(LongUnaryOperator curve) {
        return Endurance.levelsOff(LongStream.range(0, 30).map(curve).boxed().toList(), 4);
    }

    @Test
    void steady_growth_is_found_above_any_baseline() {
        assertThat(levelsOff(i -> 1_000_000 + i)).isFalse();
    }

    @Test
    void a_plateau_a_sawtooth_and_noise_are_level() {
        assertThat(levelsOff(i -> Math.min(i, 12) * 100)).isTrue();
        assertThat(levelsOff(i -> i % 7 * 100)).isTrue();
        assertThat(levelsOff(i -> i == 29 ? 23 : 20)).isTrue();
    }
}
