package dev.mortise.lock.bench;

import java.util.ArrayList;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.stream.DoubleStream;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/** The measurements of a run: one sample per round, for each scenario and peer. */
final class Results {
    private final Map<Scenario, Map<Peer, Row>> rows = new EnumMap<>(Scenario.class);

    /** One peer in one scenario. */
    static final class Row {
        final Peer peer;
        final Scenario scenario;
        final List<Sample> rounds = new ArrayList<>();
        /** The failure that ended this row's measurement early, if any. */
        @Nullable
        String failure;

        private Row(Peer peer, Scenario scenario) {
            this.peer = peer;
            this.scenario = scenario;
        }

        /** The measure's value in each round that has one. */
        DoubleStream values(Measure measure) {
            return rounds.stream().mapToDouble(round -> round.get(measure)).filter(value -> !Double.isNaN(value));
        }

        /** The best value of all rounds; NaN if there is none. */
        double best(Measure measure) {
            return (measure.lowerIsBetter
                            ? values(measure).min()
                            : values(measure).max())
                    .orElse(Double.NaN);
        }

        double worst(Measure measure) {
            return (measure.lowerIsBetter
                            ? values(measure).max()
                            : values(measure).min())
                    .orElse(Double.NaN);
        }
    }

    /** Returns the row, and creates it if it is missing. */
    Row row(Scenario scenario, Peer peer) {
        return rows.computeIfAbsent(scenario, key -> new EnumMap<>(Peer.class))
                .computeIfAbsent(peer, key -> new Row(peer, scenario));
    }

    /** Returns the peer's samples; empty if nothing was measured. */
    List<Sample> rounds(Scenario scenario, Peer peer) {
        Row row = rows.getOrDefault(scenario, Map.of()).get(peer);
        return row == null ? List.of() : row.rounds;
    }

    /** Returns the rows of one tier, in the order of {@link Peer}. */
    List<Row> rows(Scenario scenario, Tier tier) {
        return rows.getOrDefault(scenario, Map.of()).values().stream()
                .filter(row -> row.peer.tier() == tier)
                .toList();
    }

    List<Row> rows() {
        return rows.values().stream().flatMap(each -> each.values().stream()).toList();
    }

    /** The median of the rounds; NaN if nothing was measured. */
    double median(Scenario scenario, Measure measure, Peer peer) {
        Row row = rows.getOrDefault(scenario, Map.of()).get(peer);
        return row == null ? Double.NaN : median(row.values(measure).toArray());
    }

    /** How many times better {@code peer} was than {@code other}, in each round. */
    double[] speedUps(Scenario scenario, Measure measure, Peer peer, Peer other) {
        return measure.lowerIsBetter ? ratios(scenario, measure, other, peer) : ratios(scenario, measure, peer, other);
    }

    /**
     * Divides the first peer's value by the second's within each round, so that noise from the machine affects both.
     */
    private double[] ratios(Scenario scenario, Measure measure, Peer first, Peer second) {
        List<Sample> a = rounds(scenario, first);
        List<Sample> b = rounds(scenario, second);
        return IntStream.range(0, Math.min(a.size(), b.size()))
                .mapToDouble(i -> a.get(i).get(measure) / b.get(i).get(measure))
                .filter(Double::isFinite)
                .toArray();
    }

    /** Returns NaN for an empty array. */
    static double median(double[] values) {
        double[] sorted = DoubleStream.of(values).sorted().toArray();
        int half = sorted.length / 2;
        return sorted.length == 0
                ? Double.NaN
                : sorted.length % 2 == 1 ? sorted[half] : (sorted[half - 1] + sorted[half]) / 2;
    }
}
