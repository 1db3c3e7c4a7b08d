package dev.mortise.lock.internal.engine;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.mortise.lock.InMemoryBackend;
import dev.mortise.lock.Lease;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.internal.TokenEpochs;
import org.junit.jupiter.api.Test;

class TokenEpochTest {
    @Test
    void epochAppliesToLeasesHoldersAndAdoptions() throws Exception {
        try (LockClient client =
                LockClient.builder(new InMemoryBackend()).tokenEpoch(127).build()) {
            Lease first = client.lock("a").acquire();
            assertThat(first.token()).isEqualTo(0x7f00_0000_0000_0004L);
            String ticket = first.detach();
            assertThat(client.holder("a").orElseThrow().token()).isEqualTo(first.token());
            assertThat(client.lock("a").adopt(ticket).orElseThrow().token()).isEqualTo(0x7f00_0000_0000_0008L);
        }
    }

    @Test
    void noTokenReachesTheNextEpoch() {
        TokenScale scale = new TokenScale(4, 1);
        assertThat(scale.leaseToken(scale.largestStoreToken(), 3)).isEqualTo(0x01ff_ffff_ffff_ffffL);
        assertThatThrownBy(() -> LockClient.builder(new InMemoryBackend()).tokenEpoch(128))
                .hasMessageContainingAll("token-epoch", "0..127");
    }

    @Test
    void aTokenSplitsIntoItsEpochAndTheRest() {
        assertThat(TokenEpochs.epochOf(0x7f80_0000_0000_0005L)).isEqualTo(127);
        assertThat(TokenEpochs.withoutEpoch(0x7f80_0000_0000_0005L)).isEqualTo(0x0080_0000_0000_0005L);
    }
}
