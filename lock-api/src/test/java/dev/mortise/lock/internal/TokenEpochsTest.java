package dev.mortise.lock.internal;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.time.Instant;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** What a fence says about a stale token. */
class TokenEpochsTest {
    @Test
    void afterAPauseNothingNeedsRepair() {
        assertThat(TokenEpochs.describeStale("a", 7, 7999))
                .contains("nothing needs repair")
                .doesNotContain("token-epoch");
    }

    @Test
    void tokensOfAnotherStoreNameTheNextEpoch() {
        assertThat(TokenEpochs.describeStale("a", 7, 8000))
                .contains("set token-epoch=1")
                .doesNotContain("nothing needs repair");
    }

    private static long tokenInMinutes(long minutes) {
        return Instant.now().plus(Duration.ofMinutes(minutes)).toEpochMilli() * 4000;
    }

    @ParameterizedTest
    @CsvSource({"0, 1440, true", "0, 65, true", "0, 55, false", "1380, 1440, false", "-2880, 0, false"})
    void onlyTheNewestTokenAheadOfTheClockIsOfAnotherStore(long staleMinutes, long newestMinutes, boolean hasMoved) {
        assertThat(TokenEpochs.describeStale("a", tokenInMinutes(staleMinutes), tokenInMinutes(newestMinutes)))
                .contains(hasMoved ? "set token-epoch=1" : "nothing needs repair");
    }
}
