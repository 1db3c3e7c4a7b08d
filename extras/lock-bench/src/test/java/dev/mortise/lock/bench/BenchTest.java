package dev.mortise.lock.bench;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.Thorough;
import java.time.Duration;
import java.util.EnumSet;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** Runs the scenarios on real servers. The runs are too short to measure speed. */
@Thorough("the benchmark")
final class BenchTest {
    private static Results run(Tier tier, Set<Scenario> scenarios, Set<Peer> peers, String jvm) throws Exception {
        Duration brief = Duration.ofMillis(200);
        try (Bench bench =
                new Bench(new Bench.Plan(scenarios, peers, 1, brief, brief, brief, List.of(jvm)), text -> {})) {
            bench.run(tier);
            return bench.results();
        }
    }

    /** Checks what every run must have. */
    private static Results run(Tier tier, Set<Scenario> scenarios, Set<Peer> peers) throws Exception {
        Results results = run(tier, scenarios, peers, "-XX:TieredStopAtLevel=1");
        assertThat(results.rows()).isNotEmpty();
        for (Results.Row row : results.rows()) {
            String what = Summary.details(results, row);
            assertThat(row.failure).as(what).isNull();
            assertThat(row.rounds).as(what).hasSize(1);
            assertThat(row.rounds.get(0))
                    .as(what)
                    .containsKeys(row.scenario.headlines().toArray(Measure[]::new));
            assertThat(what).doesNotContain(Measure.OVERLAPS.label, Measure.LOST.label, Measure.FAILED_CALLS.label);
        }
        return results;
    }

    @Test
    void everyScenarioFillsItsTable() throws Exception {
        Results results = run(Tier.REDIS, EnumSet.allOf(Scenario.class), Set.of(Peer.MORTISE_REDIS, Peer.SHEDLOCK));

        assertThat(results.rows()).hasSize(2 * Scenario.values().length);
        assertThat(results.median(Scenario.HELD_10000, Measure.HEAP, Peer.MORTISE_REDIS))
                .isBetween(100.0, 2048.0);
        assertThat(new Summary(List.of(results)).markdown())
                .contains("A busy service", "One thread", "Hand-off", "A hot lock", "Held locks")
                .containsPattern("Redis \\d.*shedlock-core \\d");
    }

    /** No client may reach a server past the proxy: an acquire and release are two round trips. */
    @ParameterizedTest
    @EnumSource(
            names = {"MYSQL", "MONGODB"},
            mode = EnumSource.Mode.EXCLUDE)
    void theNetworkDelaysEveryPeer(Tier tier) throws Exception {
        Results results = run(tier, Set.of(Scenario.ONE_THREAD), EnumSet.allOf(Peer.class));
        for (Results.Row row : results.rows()) {
            assertThat(results.median(row.scenario, Measure.P50, row.peer))
                    .as(row.peer.title)
                    .isGreaterThan(4);
        }
    }

    /** A process that fails to start is reported with its exit code, and the run continues. */
    @Test
    void aFailingPeerIsReported() throws Exception {
        Results results = run(Tier.REDIS, Set.of(Scenario.ONE_THREAD), Set.of(Peer.FLOOR_REDIS), "-XX:NoSuchOption");
        Results.Row row = results.row(Scenario.ONE_THREAD, Peer.FLOOR_REDIS);
        assertThat(row.failure).isEqualTo("its process ended, with status 1");
        assertThat(row.rounds).isEmpty();
    }
}
