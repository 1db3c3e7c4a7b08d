package dev.mortise.lock.internal;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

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
}
