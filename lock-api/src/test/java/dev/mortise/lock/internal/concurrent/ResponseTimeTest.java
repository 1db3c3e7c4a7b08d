package dev.mortise.lock.internal.concurrent;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class ResponseTimeTest {
    private final ResponseTime recent = new ResponseTime();

    @Test
    void aRoundCountsAsItsSlowestRequest() {
        recent.addRound(0, 400);
        recent.addRound(0, 800);
        recent.addRound(300, 900);
        assertThat(recent.nanos()).isEqualTo(800 / 4);
    }

    @Test
    void aPauseThatCatchesTwoRoundsCountsOnce() {
        recent.addRound(0, 8);
        recent.addRound(4, 1204);
        recent.addRound(12, 1208);
        assertThat(recent.nanos()).isEqualTo(1200 / 4);
    }
}
