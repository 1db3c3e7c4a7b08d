package dev.mortise.lock.bench;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;

import dev.mortise.lock.Slow;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.EnumSet;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.w3c.dom.Document;
import org.w3c.dom.Element;
import org.w3c.dom.NodeList;

/**
 * Runs every scenario on real servers, and checks the counts and the report. The runs are too short to measure speed.
 * On Redis nearly every peer runs the single-thread scenario; in the others, a floor and Mortise stand for all peers.
 */
@Slow("the benchmark")
final class BenchTest {

    private static Bench.Plan plan(Tier tier, Set<Scenario> scenarios, Set<Peer> peers) {
        return plan(tier, scenarios, peers, Duration.ofMillis(300));
    }

    private static Bench.Plan plan(Tier tier, Set<Scenario> scenarios, Set<Peer> peers, Duration round) {
        return new Bench.Plan(
                EnumSet.of(tier),
                scenarios,
                peers,
                tier == Tier.REDIS ? 2 : 1,
                Duration.ofMillis(200),
                round,
                Duration.ofSeconds(1),
                List.of("-XX:TieredStopAtLevel=1"));
    }

    /** Runs the plan, and checks the properties that every run must have. */
    private static Results run(Bench.Plan plan) throws Exception {
        List<String> progress = new ArrayList<>();
        Report.Machine before = Report.Machine.now();
        Results results;
        String version;
        try (Bench bench = new Bench(plan, progress::add)) {
            bench.run(plan.tiers().iterator().next());
            results = bench.results();
            version = bench.serverVersion();
        }
        for (Scenario scenario : plan.scenarios()) {
            for (Peer peer : plan.peers()) {
                if (peer.takesPart(scenario) && plan.tiers().contains(peer.tier())) {
                    check(results.row(scenario, peer), plan);
                }
            }
        }
        check(new Report(plan, results, before, Report.Machine.now(), version), results, plan);
        return results;
    }

    private static void check(Results.Row row, Bench.Plan plan) {
        String what = row.scenario + ", " + row.peer.title;
        assertThat(row.failure).as(what).isNull();
        assertThat(row.rounds).as(what).hasSize(row.scenario.isTimed() ? plan.rounds() : 1);
        for (Sample round : row.rounds) {
            for (Measure measure : row.scenario.columns()) {
                // On a busy machine a short round can pass without a hand-off.
                boolean noHandOff = round.get(Measure.COUNT) == 0 || round.get(Measure.MOVED) == 0;
                if (!noHandOff) {
                    assertThat(round.get(measure))
                            .as(what + ": " + measure)
                            .isFinite()
                            .isNotNegative();
                }
            }
            if (row.scenario == Scenario.ONE_NAME || row.scenario == Scenario.HAND_OFF) {
                assertThat(round.get(Measure.OVERLAPS)).as(what).isZero();
                assertThat(round.get(Measure.SHARE_MIN)).as(what).isLessThanOrEqualTo(100);
                assertThat(round.get(Measure.SHARE_MAX)).as(what).isGreaterThanOrEqualTo(100);
                int takers = row.scenario.size;
                assertThat(round.get(Measure.SHARE_MEAN) * takers)
                        .as(what)
                        .isCloseTo(round.get(Measure.RATE) * plan.round().toMillis() / 1e3, within(0.001));
            }
        }
    }

    private static void check(Report report, Results results, Bench.Plan plan) {
        StringWriter text = new StringWriter();
        plan.tiers().forEach(tier -> report.text(tier, new PrintWriter(text)));
        Document page = Pages.parse(report.html());
        List<String> rows = texts(page, "tr");
        List<String> labels = texts(page, "text");
        for (Results.Row row : results.rows()) {
            String best = Report.number(row.best(row.scenario.lead()));
            assertThat(text.toString()).contains(row.peer.title, row.scenario.title);
            assertThat(rows).anyMatch(each -> each.contains(row.peer.title) && each.contains(best));
            assertThat(labels).contains(row.peer.title, best);
        }
        // The page is self-contained.
        assertThat(page.getElementsByTagName("script").getLength()).isZero();
        assertThat(page.getElementsByTagName("link").getLength()).isZero();
        assertThat(page.getElementsByTagName("img").getLength()).isZero();
    }

    private static List<String> texts(Document page, String tag) {
        NodeList nodes = page.getElementsByTagName(tag);
        List<String> texts = new ArrayList<>();
        for (int i = 0; i < nodes.getLength(); i++) {
            texts.add(((Element) nodes.item(i)).getTextContent());
        }
        return texts;
    }

    private static Set<Peer> peers(Tier tier, Peer... without) {
        Set<Peer> peers = EnumSet.allOf(Peer.class);
        peers.removeIf(peer -> peer.tier() != tier);
        peers.removeAll(Arrays.asList(without));
        return peers;
    }

    /**
     * Asserts the command's count per operation. One or two extra commands are tolerated, such as a script load or a
     * first lock after the warm-up, because they weigh more when a busy machine completes few operations.
     */
    private static void assertEach(Sample round, String command, double times) {
        double most = Math.max(0.1, 2 / round.get(Measure.COUNT));
        assertThat(round.commands().getOrDefault(command, 0.0))
                .as("%s in %s", command, round)
                .isCloseTo(times, within(most));
    }

    private static void many(Tier tier, Set<Scenario> scenarios, Peer ours) throws Exception {
        run(plan(tier, scenarios, EnumSet.of(ours)));
    }

    /** With a single thread, the commands of one acquire and release are exact. */
    @Test
    void commands_of_one_operation() throws Exception {
        Results results = run(plan(Tier.REDIS, EnumSet.of(Scenario.ALONE), peers(Tier.REDIS, Peer.FENCED_LOCK)));
        for (Sample round : results.row(Scenario.ALONE, Peer.BARE_PAIR).rounds) {
            assertEach(round, "evalsha", 2);
            assertEach(round, "set", 1);
            assertEach(round, "incr", 1);
            assertEach(round, "get", 1);
            assertEach(round, "del", 1);
            // The count can be higher, because another peer's connection may send keep-alives.
            assertThat(round.get(Measure.REQUESTS)).isGreaterThanOrEqualTo(2);
            assertThat(round.get(Measure.SCRIPTS)).isEqualTo(round.commands().get("evalsha"));
        }
        for (Sample round : results.row(Scenario.ALONE, Peer.RLOCK).rounds) {
            assertEach(round, "evalsha", 2);
            assertEach(round, "del", 2);
            assertThat(round.get(Measure.REQUESTS)).isGreaterThanOrEqualTo(3);
        }
        for (Sample round : results.row(Scenario.ALONE, Peer.SPRING).rounds) {
            assertEach(round, "evalsha", 2);
            assertEach(round, "publish", 1);
        }
        for (Sample round : results.row(Scenario.ALONE, Peer.SHEDLOCK).rounds) {
            assertEach(round, "set", 1);
        }
    }

    /** 16 threads share one name, and each acquisition is counted once. */
    @Test
    void one_name() throws Exception {
        Set<Peer> peers = EnumSet.of(Peer.BARE_LIST, Peer.MORTISE_REDIS, Peer.SPRING);
        Results results = run(plan(Tier.REDIS, EnumSet.of(Scenario.ONE_NAME), peers));
        for (Sample round : results.row(Scenario.ONE_NAME, Peer.BARE_LIST).rounds) {
            assertEach(round, "blpop", 1);
            assertEach(round, "lpush", 1);
        }
    }

    @Test
    void distinct_names() throws Exception {
        Results results = run(plan(Tier.REDIS, EnumSet.of(Scenario.DISTINCT), EnumSet.of(Peer.BARE_PAIR, Peer.SPRING)));
        for (Sample round : results.row(Scenario.DISTINCT, Peer.BARE_PAIR).rounds) {
            assertEach(round, "evalsha", 2);
        }
    }

    @Test
    void hand_off() throws Exception {
        Results results =
                run(plan(Tier.REDIS, EnumSet.of(Scenario.HAND_OFF), EnumSet.of(Peer.BARE_LIST, Peer.MORTISE_REDIS)));
        for (Sample round : results.row(Scenario.HAND_OFF, Peer.BARE_LIST).rounds) {
            assertEach(round, "blpop", 1);
            assertEach(round, "lpush", 1);
        }
    }

    /** Each peer has its own servers, so that every command can be attributed to it. */
    @Test
    void idle() throws Exception {
        Set<Peer> peers = EnumSet.of(Peer.MORTISE_REDIS, Peer.RLOCK, Peer.SPRING);
        Results results = run(plan(Tier.REDIS, EnumSet.of(Scenario.IDLE), peers));
        assertThat(results.row(Scenario.IDLE, Peer.RLOCK).best(Measure.THREADS)).isGreaterThan(20);
        for (Results.Row row : results.rows()) {
            // No upper bound: after one second, the pool threads that served the warm-up still exist.
            assertThat(row.best(Measure.THREADS)).as(row.peer.title).isPositive();
            assertThat(row.worst(Measure.LOST)).as(row.peer.title).isZero();
        }
    }

    @Test
    void tenThousandLocksTakeLittleHeap() throws Exception {
        Results results = run(plan(Tier.REDIS, EnumSet.of(Scenario.MANY_HELD), EnumSet.of(Peer.MORTISE_REDIS)));
        Results.Row row = results.row(Scenario.MANY_HELD, Peer.MORTISE_REDIS);
        assertThat(row.worst(Measure.LOST)).isZero();
        assertThat(row.worst(Measure.HEAP)).isBetween(100.0, 2048.0);
    }

    /** No client may reach a server past the proxy: an acquire and release are two round trips, and a hand-off is one. */
    @ParameterizedTest
    @EnumSource(names = {"REDLOCK", "ETCD", "ZOOKEEPER"})
    void theNetworkDelaysEveryClient(Tier tier) throws Exception {
        Set<Peer> peers = peers(tier, Peer.RED_LOCK, Peer.JETCD_LOCK, Peer.JETCD_LOCK_KEPT, Peer.SEMAPHORE_MUTEX);
        Results results = run(plan(tier, EnumSet.of(Scenario.REMOTE_ALONE, Scenario.REMOTE_HAND_OFF), peers));
        for (Results.Row row : results.rows(Scenario.REMOTE_ALONE, tier)) {
            assertThat(row.best(Measure.P50)).as(row.peer.title).isGreaterThan(4000);
        }
        for (Results.Row row : results.rows(Scenario.REMOTE_HAND_OFF, tier)) {
            assertThat(row.values(Measure.P50)).as(row.peer.title).allMatch(micros -> micros > 2000);
            assertThat(row.worst(Measure.OVERLAPS)).as(row.peer.title).isZero();
        }
    }

    @Test
    void aBusyServiceCountsEachPeersOwnConnections() throws Exception {
        Results results = run(plan(Tier.REDIS, EnumSet.of(Scenario.BUSY_20), EnumSet.of(Peer.RLOCK, Peer.SHEDLOCK)));

        // Lettuce shares one connection, and Redisson keeps a pool.
        assertThat(results.row(Scenario.BUSY_20, Peer.SHEDLOCK).values(Measure.CONNECTIONS))
                .containsOnly(1.0);
        assertThat(results.row(Scenario.BUSY_20, Peer.RLOCK).best(Measure.CONNECTIONS))
                .isGreaterThan(1);
        for (Results.Row row : results.rows()) {
            assertThat(row.best(Measure.P50)).as(row.peer.title).isGreaterThan(4000);
            assertThat(row.worst(Measure.FAILED_CALLS)).as(row.peer.title).isZero();
        }
    }

    @Test
    void twentyClientsWait() throws Exception {
        Set<Peer> peers = EnumSet.of(Peer.MORTISE_REDIS, Peer.RLOCK, Peer.SPRING);
        for (Results.Row row :
                run(plan(Tier.REDIS, EnumSet.of(Scenario.FEW_WAITERS), peers)).rows()) {
            assertThat(row.best(Measure.REQUESTS)).as(row.peer.title).isGreaterThan(1);
            assertThat(row.worst(Measure.OVERLAPS) + row.worst(Measure.FAILED_WAITS))
                    .as(row.peer.title)
                    .isZero();
        }
    }

    @Test
    void aRollingRestart() throws Exception {
        Results results = run(plan(Tier.ETCD, EnumSet.of(Scenario.RESTART), EnumSet.of(Peer.MORTISE_ETCD)));
        Results.Row row = results.row(Scenario.RESTART, Peer.MORTISE_ETCD);
        assertThat(row.best(Measure.COUNT)).isPositive();
        assertThat(row.worst(Measure.LOST)).isZero();
        assertThat(row.worst(Measure.OVERLAPS)).isZero();
    }

    @Test
    void redlock() throws Exception {
        Results results = run(plan(Tier.REDLOCK, EnumSet.of(Scenario.ALONE), peers(Tier.REDLOCK)));
        for (Sample round : results.row(Scenario.ALONE, Peer.BARE_SCATTER).rounds) {
            assertEach(round, "set", 5);
            assertEach(round, "evalsha", 5);
            assertEach(round, "del", 5);
        }
        many(Tier.REDLOCK, EnumSet.of(Scenario.ONE_NAME), Peer.MORTISE_REDLOCK);
    }

    /** One thread's requests are exact, apart from a few keep-alive messages. */
    @Test
    void etcd() throws Exception {
        Results results = run(plan(Tier.ETCD, EnumSet.of(Scenario.ALONE), peers(Tier.ETCD)));
        for (Sample round : results.row(Scenario.ALONE, Peer.BARE_TXNS).rounds) {
            assertEach(round, "Txn", 2);
        }
        for (Sample round : results.rounds(Scenario.ALONE, Peer.JETCD_LOCK)) {
            assertEach(round, "LeaseGrant", 1);
            assertEach(round, "Lock", 1);
            assertEach(round, "Unlock", 1);
            assertEach(round, "LeaseRevoke", 1);
        }
        for (Sample round : results.rounds(Scenario.ALONE, Peer.JETCD_LOCK_KEPT)) {
            assertEach(round, "Lock", 1);
            assertEach(round, "Unlock", 1);
            assertThat(round.commands()).doesNotContainKey("LeaseGrant");
        }
        many(Tier.ETCD, EnumSet.of(Scenario.DISTINCT, Scenario.ONE_NAME, Scenario.HAND_OFF), Peer.MORTISE_ETCD);
    }

    @Test
    void etcd_idle() throws Exception {
        Results results = run(plan(Tier.ETCD, EnumSet.of(Scenario.IDLE), peers(Tier.ETCD, Peer.JETCD_LOCK)));
        // The number of threads does not grow with the locks held.
        assertThat(results.row(Scenario.IDLE, Peer.MORTISE_ETCD).best(Measure.THREADS))
                .isBetween(1.0, 30.0);
    }

    /** Mortise, like the floor, needs two logged transactions per acquire and release. */
    @Test
    void zookeeper() throws Exception {
        for (Peer peer : List.of(Peer.BARE_NODE, Peer.MORTISE_ZOOKEEPER)) {
            Results results =
                    run(plan(Tier.ZOOKEEPER, EnumSet.of(Scenario.ALONE), EnumSet.of(peer), Duration.ofSeconds(3)));
            for (Sample round : results.row(Scenario.ALONE, peer).rounds) {
                // The client deletes the containers of the warm-up's names half a second later, during the round.
                double most = Math.max(0.1, (Scenario.DISTINCT.size + 4) / round.get(Measure.COUNT));
                assertThat(round.commands().get("writes")).as("%s", round).isBetween(1.9, 2 + most);
                assertThat(round.get(Measure.REQUESTS)).as(peer.title).isGreaterThanOrEqualTo(2);
            }
        }
        many(Tier.ZOOKEEPER, EnumSet.of(Scenario.ONE_NAME, Scenario.HAND_OFF), Peer.MORTISE_ZOOKEEPER);
    }

    /** The statement counts of one thread are exact. They include BEGIN, but not COMMIT. */
    @Test
    void postgres() throws Exception {
        Results results = run(plan(Tier.POSTGRES, EnumSet.of(Scenario.ALONE), peers(Tier.POSTGRES)));
        for (Sample round : results.row(Scenario.ALONE, Peer.BARE_ADVISORY).rounds) {
            assertEach(round, "SELECT", 2);
            assertEach(round, "UPDATE", 1);
            assertEach(round, "WITH", 1);
        }
        for (Sample round : results.row(Scenario.ALONE, Peer.BARE_ROW).rounds) {
            assertEach(round, "INSERT", 1);
            assertEach(round, "UPDATE", 1);
        }
        for (Sample round : results.row(Scenario.ALONE, Peer.MORTISE_TABLE).rounds) {
            assertEach(round, "INSERT", 1);
            assertEach(round, "UPDATE", 1);
        }
        for (Sample round : results.rounds(Scenario.ALONE, Peer.SHEDLOCK_POSTGRES)) {
            // On a busy machine the first acquire, which inserts a row, can come after the warm-up.
            assertEach(round, "BEGIN", 2);
        }
        many(Tier.POSTGRES, EnumSet.of(Scenario.ONE_NAME), Peer.MORTISE_TABLE);
        many(Tier.POSTGRES, EnumSet.of(Scenario.HAND_OFF), Peer.MORTISE_ADVISORY);
    }

    /** Checks the counts of each kind of statement. */
    @Test
    void mariaDb() throws Exception {
        Results results = run(plan(Tier.MARIADB, EnumSet.of(Scenario.ALONE), peers(Tier.MARIADB)));
        for (Sample round : results.row(Scenario.ALONE, Peer.BARE_GET_LOCK).rounds) {
            assertEach(round, "select", 2);
            assertEach(round, "insert", 1);
            assertEach(round, "update", 1);
        }
        many(Tier.MARIADB, EnumSet.of(Scenario.HAND_OFF), Peer.MORTISE_ADVISORY_MARIADB);
    }

    /** A process that fails to start is reported with its exit code, and the run continues. */
    @Test
    void failing_peer_is_reported() throws Exception {
        Bench.Plan sound = plan(Tier.REDIS, EnumSet.of(Scenario.ALONE), EnumSet.of(Peer.BARE_PAIR));
        Bench.Plan plan = new Bench.Plan(
                sound.tiers(),
                sound.scenarios(),
                sound.peers(),
                1,
                sound.warmUp(),
                sound.round(),
                sound.idle(),
                List.of("-XX:NoSuchOption"));
        List<String> progress = new ArrayList<>();
        try (Bench bench = new Bench(plan, progress::add)) {
            bench.run(Tier.REDIS);
            Results.Row row = bench.results().row(Scenario.ALONE, Peer.BARE_PAIR);
            assertThat(row.failure).isEqualTo("its process ended, with status 1");
            assertThat(row.rounds).isEmpty();
            assertThat(progress).anyMatch(line -> line.contains("with status 1"));
        }
    }
}
