package dev.mortise.lock.bench;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

final class SummaryTest {
    private static void add(Results results, Scenario scenario, Peer peer, Measure measure, double... rounds) {
        for (double value : rounds) {
            results.row(scenario, peer).rounds.add(Map.of(measure, value));
        }
    }

    private static Results run(double... ours) {
        Results results = new Results();
        add(results, Scenario.ONE_THREAD, Peer.FLOOR_REDIS, Measure.P50, 4);
        add(results, Scenario.ONE_THREAD, Peer.MORTISE_REDIS, Measure.P50, ours);
        add(results, Scenario.ONE_THREAD, Peer.RLOCK, Measure.P50, 9);
        add(results, Scenario.ONE_THREAD, Peer.SPRING, Measure.P50, 6);
        return results;
    }

    @Test
    void aFigureIsTheMedianOfTheRounds() {
        assertThat(new Summary(List.of(run(4, 5, 50))).markdown())
                .contains("| Redis | 4.00 | 5.00 | Spring Integration | 6.00 | 1.20 |")
                .doesNotContain("etcd", "busy", "fences", "disagree");
    }

    @Test
    void twoRunsShowBothRatiosAndTheirDisagreement() {
        assertThat(new Summary(List.of(run(5), run(8))).markdown())
                .contains("| 6.00 | 1.20, 0.75 |", "- The runs disagree on Redis, one-thread, p50 ms: 1.20, 0.75");
    }

    @Test
    void theBusyServiceShowsTheBestPeerAndTheOneThatFences() {
        Results results = new Results();
        add(results, Scenario.BUSY, Peer.MORTISE_REDIS, Measure.RATE, 7000);
        add(results, Scenario.BUSY, Peer.FENCED_LOCK, Measure.RATE, 3500);
        add(results, Scenario.BUSY, Peer.SHEDLOCK, Measure.RATE, 8000);
        add(results, Scenario.BUSY_2000, Peer.MORTISE_REDIS, Measure.P99, 100);
        add(results, Scenario.BUSY_2000, Peer.SHEDLOCK, Measure.P99, 400);
        add(results, Scenario.BUSY_2000, Peer.SPRING, Measure.P99, 300);

        assertThat(new Summary(List.of(results)).markdown())
                .contains(
                        "| Redis | ShedLock | 7,000 (0.88) | - (-) | - (-) | 100 (3.00), Spring Integration |",
                        "also fences | Redisson RFencedLock | 7,000 (2.00) |",
                        "- Behind on Redis, busy: ");
    }

    @Test
    void aMedianHidesNoOverlap() {
        Results second = new Results();
        add(second, Scenario.HOT_LOCK, Peer.MORTISE_ETCD, Measure.OVERLAPS, 0, 7, 0);
        assertThat(new Summary(List.of(run(5), second)).markdown())
                .contains("- Run 2, etcd, hot-lock, Mortise: overlaps 7\n");
    }

    @Test
    void savedResultsAreReadBack(@TempDir Path folder) throws IOException {
        Results results = run(4.1, Double.NaN, 4.3);
        results.versions.add("Redis 7.0.15");
        results.row(Scenario.BUSY, Peer.RLOCK).failure = "no response";
        Path file = folder.resolve("run.tsv");
        results.write(file);
        assertThat(new Summary(List.of(Results.read(file))).markdown())
                .isEqualTo(new Summary(List.of(results)).markdown())
                .contains("4.20", "Redis 7.0.15", "no response");

        Files.writeString(file, "<html>");
        assertThatThrownBy(() -> Results.read(file)).hasMessageContainingAll("line 1", "--save");
    }
}
