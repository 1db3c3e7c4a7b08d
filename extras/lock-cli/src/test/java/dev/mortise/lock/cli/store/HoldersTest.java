package dev.mortise.lock.cli.store;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.spi.Holder;
import java.time.Duration;
import java.time.Instant;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class HoldersTest {
    @ParameterizedTest
    @CsvSource({"PT9M59.9S, 599.9s", "PT10M, 10m0s", "PT59M59S, 59m59s", "PT1H, 1h0m", "PT23H59M, 23h59m", "P1D, 1d0h"})
    void aLongerTimeHasLargerUnits(Duration time, String text) {
        assertThat(Holders.time(time, "s")).isEqualTo(text);
    }

    @Test
    void aGrantAheadOfThisMachinesClockHasNoAge() {
        Holder holder = Holder.of("owner", 1, Duration.ofSeconds(1));
        assertThat(Holders.age(holder.withSince(Instant.now().minusSeconds(60))))
                .isPresent();
        assertThat(Holders.age(holder.withSince(Instant.now().plusSeconds(60)))).isEmpty();
    }
}
