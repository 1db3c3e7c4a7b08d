package dev.mortise.lock.bench;

import static dev.mortise.lock.bench.Measure.*;
import static dev.mortise.lock.bench.Measure.CONNECTIONS;
import static dev.mortise.lock.bench.Measure.FAILED_CALLS;
import static dev.mortise.lock.bench.Measure.P99;
import static dev.mortise.lock.bench.Peer.*;
import static dev.mortise.lock.bench.Scenario.*;
import static dev.mortise.lock.bench.Scenario.BUSY_200;
import static dev.mortise.lock.bench.Scenario.BUSY_2000;

import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.function.DoublePredicate;
import java.util.function.ToDoubleFunction;
import java.util.stream.DoubleStream;

/**
 * Mortise's performance targets, with the measured values. A ratio is taken within each round, and the median of the
 * rounds counts.
 */
final class Goals {
    /** Whether a target was met. */
    enum Outcome {
        MET("met"),
        NOT_MET("not met"),
        NOT_MEASURED("not measured");

        final String text;

        Outcome(String text) {
            this.text = text;
        }
    }

    /** One target, with the peers whose results in this scenario it compares. */
    record Goal(
            String text, Scenario scenario, List<Peer> peers, String measured, double value, DoublePredicate target) {
        Outcome outcome() {
            return Double.isNaN(value) ? Outcome.NOT_MEASURED : target.test(value) ? Outcome.MET : Outcome.NOT_MET;
        }
    }

    /** A cost "does not grow" if ten times the size raises it by no more than the noise between runs. */
    private static final double NOISE = 1.25;

    private final Results results;
    private final List<Goal> goals = new ArrayList<>();

    private Goals(Results results) {
        this.results = results;
    }

    static List<Goal> of(Results results) {
        Goals all = new Goals(results);
        all.ratio(
                        "lock-redis (a): at least 85 % of the speed of the two bare scripts",
                        ALONE, P50, BARE_PAIR, MORTISE_REDIS)
                .atLeast(0.85);
        all.ratio("lock-redis (c): more than Spring Integration", ONE_NAME, RATE, MORTISE_REDIS, SPRING)
                .atLeast(1);
        all.ratio("lock-redis (c): at least 5 times RLock", ONE_NAME, RATE, MORTISE_REDIS, RLOCK)
                .atLeast(5);
        all.evenShares("lock-redis ", MORTISE_REDIS);
        all.ratio(
                        "lock-redis (d): hand-off p50 at most 3 times LPUSH and BLPOP",
                        HAND_OFF,
                        P50,
                        MORTISE_REDIS,
                        BARE_LIST)
                .atMost(3);
        all.value("lock-redis (e): at most 10 client threads", IDLE, MORTISE_REDIS, round -> round.get(THREADS))
                .atMost(10);
        all.ratio(
                        "lock-redlock (a): at least 4 times the speed of RedissonRedLock",
                        ALONE,
                        P50,
                        RED_LOCK,
                        MORTISE_REDLOCK)
                .atLeast(4);
        all.ratio("lock-redlock (c): at least 4 times RedissonRedLock", ONE_NAME, RATE, MORTISE_REDLOCK, RED_LOCK)
                .atLeast(4);
        all.value(
                        "lock-redlock (c): at most 10 commands a node for an acquisition",
                        ONE_NAME,
                        MORTISE_REDLOCK,
                        round -> round.get(SCRIPTS) / Tier.REDLOCK_SERVERS)
                .atMost(10);
        all.value("lock-redlock (e): at most 20 client threads", IDLE, MORTISE_REDLOCK, round -> round.get(THREADS))
                .atMost(20);
        all.ratio(
                        "lock-etcd (a): at least 85 % of the speed of two bare transactions",
                        ALONE, P50, BARE_TXNS, MORTISE_ETCD)
                .atLeast(0.85);
        all.ratio("lock-etcd (c): at least 2.5 times jetcd's Lock", ONE_NAME, RATE, MORTISE_ETCD, JETCD_LOCK)
                .atLeast(2.5);
        all.ratio(
                        "lock-etcd (c): at least 2.5 times jetcd's Lock with leases kept",
                        ONE_NAME,
                        RATE,
                        MORTISE_ETCD,
                        JETCD_LOCK_KEPT)
                .atLeast(2.5);
        all.ratio(
                        "lock-etcd (d): at least 2.5 times as many hand-offs as jetcd's Lock",
                        HAND_OFF,
                        RATE,
                        MORTISE_ETCD,
                        JETCD_LOCK)
                .atLeast(2.5);
        all.ratio(
                        "lock-etcd (d): at least 2.5 times as many hand-offs as jetcd's Lock with leases kept",
                        HAND_OFF,
                        RATE,
                        MORTISE_ETCD,
                        JETCD_LOCK_KEPT)
                .atLeast(2.5);
        all.value(
                        "lock-etcd (e): at most 5 keep-alives a second for 1,000 leases",
                        IDLE,
                        MORTISE_ETCD,
                        round -> round.commands().getOrDefault("LeaseKeepAlive", 0.0))
                .atMost(5);
        all.ratio(
                        "lock-zookeeper (a): at least 85 % of the speed of a bare create and delete",
                        ALONE, P50, BARE_NODE, MORTISE_ZOOKEEPER)
                .atLeast(0.85);
        all.ratio("lock-zookeeper (c): at least twice InterProcessMutex", ONE_NAME, RATE, MORTISE_ZOOKEEPER, MUTEX)
                .atLeast(2);
        all.ratio(
                        "lock-zookeeper (d): hand-off p50 not slower than InterProcessMutex",
                        HAND_OFF,
                        P50,
                        MUTEX,
                        MORTISE_ZOOKEEPER)
                .atLeast(1);
        all.value(
                        "lock-zookeeper (e): at most one write a second for 1,000 leases, with reads behind it",
                        IDLE,
                        MORTISE_ZOOKEEPER,
                        round -> round.commands().getOrDefault("writes", 0.0))
                .atMost(1);
        all.value("lock-zookeeper (e): at most 10 client threads", IDLE, MORTISE_ZOOKEEPER, round -> round.get(THREADS))
                .atMost(10);
        all.database(
                "PostgreSQL",
                BARE_ADVISORY,
                BARE_ROW,
                MORTISE_ADVISORY,
                MORTISE_TABLE,
                SHEDLOCK_POSTGRES,
                SPRING_POSTGRES);
        all.database(
                "MariaDB",
                BARE_GET_LOCK,
                BARE_ROW_MARIADB,
                MORTISE_ADVISORY_MARIADB,
                MORTISE_TABLE_MARIADB,
                SHEDLOCK_MARIADB,
                SPRING_MARIADB);
        Peer.all(Peer.Kind.MORTISE).stream()
                .filter(ours -> ours.takesPart(ALONE))
                .forEach(all::atScale);
        Peer.all(Peer.Kind.MORTISE).forEach(all::busyService);
        return all.goals;
    }

    /** Adds the targets that all backends share. */
    private void atScale(Peer ours) {
        String who = who(ours);
        for (Scenario remote : List.of(REMOTE_ALONE, REMOTE_HAND_OFF)) {
            String where = who + "(" + remote.letter + "): ";
            ratio(
                            where + "at least 0.9 of the floor's speed",
                            remote,
                            P50,
                            Objects.requireNonNull(ours.floor(remote)),
                            ours)
                    .atLeast(0.9);
            lead(where + "faster than every peer", remote, P50, ours).atLeast(1);
        }
        for (Scenario held : List.of(IDLE, MANY_HELD)) {
            String where = who + "(" + held.letter + "): ";
            value(where + "no lock lost", held, ours, round -> round.get(LOST)).atMost(0);
            value(where + "at most 2 KB of heap per lock", held, ours, round -> round.get(HEAP))
                    .atMost(2048);
        }
        growth(who + "(h): time per lock does not grow from (e)", IDLE, MANY_HELD, ACQUIRE_TIME, ours);
        growth(who + "(h): heap per lock does not grow from (e)", IDLE, MANY_HELD, HEAP, ours);
        growth(who + "(j): requests per hand-off do not grow from (i)", FEW_WAITERS, MANY_WAITERS, REQUESTS, ours);
        if (ours.takesPart(RESTART)) {
            value(who + "(k): no lock lost", RESTART, ours, round -> round.get(LOST))
                    .atMost(0);
            value(who + "(k): no failed wait", RESTART, ours, round -> round.get(FAILED_WAITS))
                    .atMost(0);
        }
    }

    private void busyService(Peer ours) {
        String where = who(ours) + "(" + BUSY_200.letter + "): ";
        if (List.of(Tier.POSTGRES, Tier.MARIADB, Tier.MYSQL).contains(ours.tier())) {
            lead(where + "at least 3 times the rate of every peer", BUSY_200, RATE, ours)
                    .atLeast(3);
            lead(where + "a lower p99 than every peer", BUSY_200, P99, ours).atLeast(1);
            value(where + "at most 10 connections", BUSY_200, ours, round -> round.get(CONNECTIONS))
                    .atMost(10);
        } else {
            lead(where + "at least the rate of every peer", BUSY_200, RATE, ours)
                    .atLeast(1);
        }
        value(
                        who(ours) + "(" + BUSY_2000.letter + "): no failed call",
                        BUSY_2000,
                        ours,
                        round -> round.get(FAILED_CALLS))
                .atMost(0);
    }

    private static String who(Peer ours) {
        return ours.title.replace("Mortise ", "").replace(", ", ", " + ours.tier().title + ", ") + " ";
    }

    /** How many times better than the closest peer. */
    private Measured lead(String text, Scenario scenario, Measure measure, Peer ours) {
        List<Peer> peers = new ArrayList<>(ours.rivals(scenario));
        peers.add(ours);
        return new Measured(text, scenario, peers, results.speedUpsOverClosestRival(scenario, measure, ours));
    }

    private void growth(String text, Scenario small, Scenario large, Measure measure, Peer peer) {
        value(text, large, peer, round -> round.get(measure) / results.median(small, measure, peer))
                .atMost(NOISE);
    }

    /** Adds the targets of a database that has both strategies. */
    private void database(
            String name, Peer bareLock, Peer bareRow, Peer advisory, Peer table, Peer shedLock, Peer spring) {
        String who = "lock-jdbc, " + name + ", advisory ";
        ratio(who + "(a): at least 85 % of the speed of the bare statements", ALONE, P50, bareLock, advisory)
                .atLeast(0.85);
        ratio(who + "(d): hand-off p50 at most twice the bare lock and token", HAND_OFF, P50, advisory, bareLock)
                .atMost(2);
        beats(who, advisory, shedLock, "ShedLock");
        beats(who, advisory, spring, "Spring Integration");
        evenShares(who, advisory);
        who = "lock-jdbc, " + name + ", table ";
        ratio(who + "(a): at least 90 % of the speed of the two bare statements", ALONE, P50, bareRow, table)
                .atLeast(0.9);
        beats(who, table, shedLock, "ShedLock");
        beats(who, table, spring, "Spring Integration");
        evenShares(who, table);
        value(
                        who + "(e): at most one statement a second for 1,000 leases",
                        IDLE,
                        table,
                        round -> round.get(COMMAND_RATE))
                .atMost(1);
    }

    private void beats(String who, Peer mine, Peer other, String than) {
        ratio(who + "(a): faster than " + than, ALONE, P50, other, mine).atLeast(1);
        ratio(who + "(b): less client CPU than " + than, DISTINCT, CPU, other, mine)
                .atLeast(1);
        ratio(who + "(b): more than " + than, DISTINCT, RATE, mine, other).atLeast(1);
        ratio(who + "(c): at least twice " + than, ONE_NAME, RATE, mine, other).atLeast(2);
        ratio(who + "(d): faster hand-off than " + than, HAND_OFF, P50, other, mine)
                .atLeast(1);
        ratio(who + "(d): more than " + than, HAND_OFF, RATE, mine, other).atLeast(1);
    }

    private void evenShares(String who, Peer mine) {
        value(
                        who + "(c): each share within 10 % of the mean; the furthest, in %",
                        ONE_NAME,
                        mine,
                        round -> Math.max(100 - round.get(SHARE_MIN), round.get(SHARE_MAX) - 100))
                .atMost(10);
    }

    /** The measured value of a target in each round. */
    private final class Measured {
        private final String text;
        private final Scenario scenario;
        private final List<Peer> peers;
        private final double[] values;

        Measured(String text, Scenario scenario, List<Peer> peers, double[] values) {
            this.text = text;
            this.scenario = scenario;
            this.peers = peers;
            this.values = values;
        }

        void atLeast(double limit) {
            add(value -> value >= limit);
        }

        void atMost(double limit) {
            add(value -> value <= limit);
        }

        private void add(DoublePredicate target) {
            goals.add(new Goal(text, scenario, peers, spread(values), Results.median(values), target));
        }
    }

    private Measured ratio(String text, Scenario scenario, Measure measure, Peer first, Peer second) {
        return new Measured(text, scenario, List.of(first, second), results.ratios(scenario, measure, first, second));
    }

    private Measured value(String text, Scenario scenario, Peer peer, ToDoubleFunction<Sample> value) {
        return new Measured(
                text,
                scenario,
                List.of(peer),
                results.rounds(scenario, peer).stream()
                        .mapToDouble(value)
                        .filter(Double::isFinite)
                        .toArray());
    }

    /** The median, and the range if there are several values. */
    static String spread(double[] values) {
        if (values.length < 2) {
            return values.length == 0 ? "" : number(values[0]);
        }
        return number(Results.median(values)) + " ("
                + number(DoubleStream.of(values).min().orElseThrow()) + " to "
                + number(DoubleStream.of(values).max().orElseThrow()) + ")";
    }

    private static String number(double value) {
        return String.format(Locale.ROOT, "%.2f", value);
    }
}
