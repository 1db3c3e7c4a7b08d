package dev.mortise.lock.tck.internal.model;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.spi.Consistency;
import dev.mortise.lock.spi.Guarantees;
import dev.mortise.lock.spi.StoreEvent;
import java.time.Duration;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class FaultTableTest {
    private static final Guarantees ALL = Guarantees.builder(Consistency.CONSENSUS)
            .exclusionSurvives(StoreEvent.values())
            .tokensSurvive(StoreEvent.values())
            .leases(Duration.ofSeconds(1), Duration.ofMinutes(1), Duration.ofMillis(1))
            .freedWithin(lease -> lease)
            .build();

    private static Rule inSchedule(Rule broken, StoreEvent... events) {
        return FaultTable.inSchedule(broken, Set.of(events), ALL);
    }

    @Test
    void aScheduleWithFaultsChecksSafetyButNotPromptness() {
        assertThat(inSchedule(Rule.R1_2)).isEqualTo(Rule.R1_2);
        assertThat(inSchedule(Rule.R1_2, StoreEvent.FAILOVER)).isNull();
        assertThat(inSchedule(Rule.R1_1, StoreEvent.FAILOVER)).isEqualTo(Rule.R6_2);
    }

    @Test
    void aClockStepExcusesALateRecovery() {
        assertThat(inSchedule(Rule.R6_4, StoreEvent.FAILOVER)).isEqualTo(Rule.R6_4);
        assertThat(inSchedule(Rule.R6_4, StoreEvent.STORE_CLOCK_STEP)).isNull();
    }

    @Test
    void tokensNeedTheDataOrTheClock() {
        assertThat(inSchedule(Rule.R5_2, StoreEvent.STORE_CLOCK_STEP)).isEqualTo(Rule.R6_3);
        assertThat(inSchedule(Rule.R5_2, StoreEvent.RESTART_WITHOUT_DATA)).isEqualTo(Rule.R6_3);
        assertThat(inSchedule(Rule.R5_2, StoreEvent.STORE_CLOCK_STEP, StoreEvent.RESTART_WITHOUT_DATA))
                .isNull();
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            # store     | exclusion survives | event   | with a clock step, reported as
            BEST_EFFORT | CLIENT_CRASH  | STORE_RESTART   |
            DATABASE    | CLIENT_CRASH  | STORE_RESTART   |
            DATABASE    | STORE_RESTART | STORE_RESTART   | R6_3
            BEST_EFFORT | CLIENT_CRASH  | FAILOVER        |
            DATABASE    | CLIENT_CRASH  | FAILOVER        | R6_3
            BEST_EFFORT | CLIENT_CRASH  | CONNECTION_LOSS | R6_3
            """)
    void aClockStepExcusesTokensOnlyIfWritesCanBeLost(
            Consistency consistency, StoreEvent survived, StoreEvent event, Rule reported) {
        Guarantees declared = Guarantees.builder(consistency)
                .exclusionSurvives(StoreEvent.RELEASE_AND_EXPIRY, survived)
                .tokensSurvive(StoreEvent.values())
                .leases(Duration.ofSeconds(1), Duration.ofMinutes(1), Duration.ofMillis(1))
                .freedWithin(lease -> lease)
                .build();

        assertThat(FaultTable.inSchedule(Rule.R5_2, Set.of(event), declared)).isEqualTo(Rule.R6_3);
        assertThat(FaultTable.inSchedule(Rule.R5_2, Set.of(event, StoreEvent.STORE_CLOCK_STEP), declared))
                .isEqualTo(reported);
    }
}
