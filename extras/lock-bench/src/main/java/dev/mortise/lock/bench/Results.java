package dev.mortise.lock.bench;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.EnumMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.DoubleStream;
import org.jspecify.annotations.Nullable;

/** The measurements of one run. A saved run has tab-separated lines: scenario, peer, round, key, value. */
final class Results {
    private static final String VERSION = "version\t";
    private static final String FAILURE = "failure";

    /** Of Java, the servers and the peers' libraries. */
    final Set<String> versions = new LinkedHashSet<>();

    private final Map<Scenario, Map<Peer, Row>> rows = new EnumMap<>(Scenario.class);

    /** One peer in one scenario. One thread at a time may use it. */
    static final class Row {
        final Peer peer;
        final Scenario scenario;
        final List<Map<Measure, Double>> rounds = new ArrayList<>();

        /** The failure that ended this row's measurement early, if any. */
        @Nullable
        String failure;

        private Row(Peer peer, Scenario scenario) {
            this.peer = peer;
            this.scenario = scenario;
        }

        /** The measure's value in each round that has one. */
        DoubleStream values(Measure measure) {
            return rounds.stream()
                    .mapToDouble(round -> round.getOrDefault(measure, Double.NaN))
                    .filter(Double::isFinite);
        }
    }

    /** Returns the row, and creates it if it is missing. */
    synchronized Row row(Scenario scenario, Peer peer) {
        return rows.computeIfAbsent(scenario, key -> new EnumMap<>(Peer.class))
                .computeIfAbsent(peer, key -> new Row(peer, scenario));
    }

    List<Row> rows() {
        return rows.values().stream().flatMap(each -> each.values().stream()).toList();
    }

    /** The median of the rounds; NaN if nothing was measured. */
    double median(Scenario scenario, Measure measure, Peer peer) {
        Row row = rows.getOrDefault(scenario, Map.of()).get(peer);
        double[] sorted =
                row == null ? new double[0] : row.values(measure).sorted().toArray();
        return sorted.length == 0 ? Double.NaN : (sorted[(sorted.length - 1) / 2] + sorted[sorted.length / 2]) / 2;
    }

    /** The one of these peers with the best median. */
    Optional<Peer> best(Scenario scenario, Measure measure, List<Peer> peers) {
        return peers.stream()
                .filter(peer -> !Double.isNaN(median(scenario, measure, peer)))
                .max(Comparator.comparingDouble(peer -> measure.ratio(median(scenario, measure, peer), 1)));
    }

    /** How many times better {@code own} is than the best of {@code rivals}; NaN if either is missing. */
    double ratio(Scenario scenario, Measure measure, Peer own, List<Peer> rivals) {
        return best(scenario, measure, rivals)
                .map(rival -> measure.ratio(median(scenario, measure, own), median(scenario, measure, rival)))
                .orElse(Double.NaN);
    }

    void write(Path file) throws IOException {
        List<String> lines = new ArrayList<>();
        versions.forEach(version -> lines.add(VERSION + version));
        for (Row row : rows()) {
            String start = row.scenario.name() + "\t" + row.peer.name() + "\t";
            for (int i = 0; i < row.rounds.size(); i++) {
                String round = start + i + "\t";
                row.rounds.get(i).forEach((measure, value) -> lines.add(round + measure + "\t" + value));
            }
            if (row.failure != null) {
                lines.add(start + "0\t" + FAILURE + "\t" + row.failure.replaceAll("\\s", " "));
            }
        }
        Files.write(file, lines);
    }

    static Results read(Path file) throws IOException {
        Results results = new Results();
        List<String> lines = Files.readAllLines(file);
        for (int i = 0; i < lines.size(); i++) {
            try {
                results.add(lines.get(i));
            } catch (IllegalArgumentException | IndexOutOfBoundsException e) {
                throw new IOException(file + ", line " + (i + 1) + ": not a result; use a file written by --save", e);
            }
        }
        return results;
    }

    private void add(String line) {
        if (line.startsWith(VERSION)) {
            versions.add(line.substring(VERSION.length()));
            return;
        }
        String[] fields = line.split("\t", 5);
        Row row = row(Scenario.valueOf(fields[0]), Peer.valueOf(fields[1]));
        if (fields[3].equals(FAILURE)) {
            row.failure = fields[4];
            return;
        }
        int round = Integer.parseInt(fields[2]);
        if (round == row.rounds.size()) {
            row.rounds.add(new EnumMap<>(Measure.class));
        }
        row.rounds.get(round).put(Measure.valueOf(fields[3]), Double.valueOf(fields[4]));
    }
}
