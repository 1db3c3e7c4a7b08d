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
            results.row(scenario, peer).rounds.add(new Sample(Map.of(measure, value), Map.of("evalsha", 2.0)));
        }
    }

    private static Results run(double... ours) {
        Results results = new Results();
        add(results, Scenario.REMOTE_ALONE, Peer.BARE_PAIR, Measure.P50, 400, 400, 400);
        add(results, Scenario.REMOTE_ALONE, Peer.MORTISE_REDIS, Measure.P50, ours);
        add(results, Scenario.REMOTE_ALONE, Peer.RLOCK, Measure.P50, 900, 900, 900);
        add(results, Scenario.REMOTE_ALONE, Peer.SPRING, Measure.P50, 600, 600, 600);
        return results;
    }

    @Test
    void aFigureIsTheMedianOfTheRunsMedians() {
        Summary summary = new Summary(List.of(run(400, 400, 400), run(400, 500, 500), run(400, 800, 800)));
        assertThat(summary.markdown())
                .contains("p50 ms", "| Redis | 0.50 | Spring Integration, pub/sub | 0.60 | 1.20 |")
                .doesNotContain("etcd", "busy");
        assertThat(Pages.parse(summary.plot()).getDocumentElement().getTextContent())
                .containsSubsequence("0.40", "0.50", "0.60");
    }

    @Test
    void theBusyServiceIsComparedWithTheBestPeer() {
        Results results = run(400);
        add(results, Scenario.BUSY_200, Peer.MORTISE_REDIS, Measure.RATE, 7000);
        add(results, Scenario.BUSY_200, Peer.RLOCK, Measure.RATE, 3000);
        add(results, Scenario.BUSY_200, Peer.SHEDLOCK, Measure.RATE, 8000);
        Summary summary = new Summary(List.of(results));

        assertThat(summary.markdown()).contains("| Redis | 7,000 | ShedLock, polled | 8,000 | 0.88 |");
        assertThat(Pages.parse(summary.plot()).getDocumentElement().getTextContent())
                .containsSubsequence("7,000", "8,000", "0.40")
                .doesNotContain("3,000");
    }

    @Test
    void aMedianHidesNoLostLock() {
        List<Results> runs = List.of(new Results(), new Results(), new Results());
        for (int i = 0; i < runs.size(); i++) {
            add(runs.get(i), Scenario.RESTART, Peer.MORTISE_ETCD, Measure.LOST, i == 1 ? 7 : 0);
        }
        assertThat(new Summary(runs).markdown()).contains("- Run 2, etcd (k), Mortise lock-etcd: lost 7\n");
    }

    @Test
    void savedResultsAreReadBack(@TempDir Path folder) throws IOException {
        Results results = run(410, Double.NaN, 430);
        results.row(Scenario.ALONE, Peer.RLOCK).failure = "no\tresponse";
        Path file = folder.resolve("run.tsv");
        ResultsFile.write(results, file);
        Results read = ResultsFile.read(file);
        assertThat(read.rounds(Scenario.REMOTE_ALONE, Peer.MORTISE_REDIS))
                .isEqualTo(results.rounds(Scenario.REMOTE_ALONE, Peer.MORTISE_REDIS));
        assertThat(read.row(Scenario.ALONE, Peer.RLOCK).failure).isEqualTo("no response");

        Files.writeString(file, "<html>");
        assertThatThrownBy(() -> ResultsFile.read(file)).hasMessageContainingAll("line 1", "--save");
    }
}
