package dev.mortise.lock.bench;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.PrintWriter;
import java.io.StringWriter;
import java.time.Duration;
import java.util.EnumMap;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

/** Tests how measurements are reported. */
final class ReportTest {
    private final Results results = new Results();

    private void add(Scenario scenario, Peer peer, Measure measure, double... rounds) {
        for (double value : rounds) {
            results.row(scenario, peer)
                    .rounds
                    .add(new Sample(new EnumMap<>(Map.of(measure, value)), Map.of("evalsha", 2.0)));
        }
    }

    /** A noisy round is noisy for both, so the ratio is taken within the round. */
    @Test
    void ratios_compare_within_a_round() {
        add(Scenario.ALONE, Peer.BARE_PAIR, Measure.P50, 100, 300, 100);
        add(Scenario.ALONE, Peer.MORTISE_REDIS, Measure.P50, 200, 600, 400);
        assertThat(results.speedUps(Scenario.ALONE, Measure.P50, Peer.BARE_PAIR, Peer.MORTISE_REDIS))
                .containsExactly(2, 2, 4);
    }

    /** A peer's tier follows from the declaration order. */
    @Test
    void every_peer_has_its_tier() {
        assertThat(Peer.RLOCK.tier()).isEqualTo(Tier.REDIS);
        assertThat(Peer.BARE_SCATTER.tier()).isEqualTo(Tier.REDLOCK);
        assertThat(Peer.RED_LOCK.tier()).isEqualTo(Tier.REDLOCK);
        assertThat(Peer.BARE_TXNS.tier()).isEqualTo(Tier.ETCD);
        assertThat(Peer.JETCD_LOCK.tier()).isEqualTo(Tier.ETCD);
        assertThat(Peer.MUTEX.tier()).isEqualTo(Tier.ZOOKEEPER);
        assertThat(Peer.SPRING_POSTGRES.tier()).isEqualTo(Tier.POSTGRES);
        assertThat(Peer.SPRING_MARIADB.tier()).isEqualTo(Tier.MARIADB);
    }

    /** A failure is shown, escaped, in its own row, and does not affect the other rows. */
    @Test
    void failures_are_reported() {
        add(Scenario.ALONE, Peer.BARE_PAIR, Measure.P50, 100);
        results.row(Scenario.ALONE, Peer.RLOCK).failure = "<no> \"answer\" & more";
        Report report = report();
        StringWriter text = new StringWriter();
        report.text(Tier.REDIS, new PrintWriter(text));
        assertThat(text.toString()).contains("FAILED Redisson RLock: <no> \"answer\" & more");
        String page = report.html();
        Pages.parse(page);
        assertThat(page)
                .contains("failed: &lt;no&gt; &quot;answer&quot; &amp; more")
                .contains("bare: two scripts");
    }

    private Report report() {
        Bench.Plan plan = new Bench.Plan(
                EnumSet.of(Tier.REDIS),
                EnumSet.of(Scenario.ALONE),
                EnumSet.allOf(Peer.class),
                1,
                Duration.ofSeconds(1),
                Duration.ofSeconds(1),
                Duration.ofSeconds(1),
                List.of());
        return new Report(plan, results, Report.Machine.now(), Report.Machine.now(), "redis-server 7");
    }
}
