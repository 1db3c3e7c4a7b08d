package dev.mortise.lock.bench;

import static dev.mortise.lock.bench.Measure.*;
import static dev.mortise.lock.bench.Measure.FAILED_CALLS;
import static dev.mortise.lock.bench.Measure.P99;
import static dev.mortise.lock.bench.Scenario.*;
import static dev.mortise.lock.bench.Scenario.BUSY_200;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.DoubleStream;

/** The published tables and plot. Each figure is the median over several runs of one run's median round. */
final class Summary {
    private static final double PLOT_WIDTH = 300;

    /** The height of one store's three bars, and of its two in the busy service. */
    private static final int PITCH = 50;

    private static final int BUSY_PITCH = 36;

    private final List<Results> runs;
    private final List<Peer> ours = Peer.all(Peer.Kind.MORTISE);

    Summary(List<Results> runs) {
        this.runs = List.copyOf(runs);
    }

    /** A Markdown table for each scenario that was measured, with a row per store, and then all failures. */
    String markdown() {
        List<String> lines = new ArrayList<>();
        for (Scenario scenario : Scenario.values()) {
            headlines(scenario).forEach(measure -> lines.addAll(table(scenario, measure)));
        }
        lines.addAll(failures());
        return String.join("\n", lines) + "\n";
    }

    private static List<Measure> headlines(Scenario scenario) {
        return switch (scenario.workload) {
            case ALONE, HAND_OFF, TURNS -> List.of(P50);
            case DISTINCT, ONE_NAME, QUEUE -> List.of(RATE);
            case HOLD -> List.of(HEAP, REQUEST_RATE);
            case RESTART -> List.of(LONGEST_GAP);
            case BUSY -> List.of(RATE, P99);
        };
    }

    private List<String> table(Scenario scenario, Measure measure) {
        List<String> rows = ours.stream()
                .filter(peer -> Double.isFinite(value(scenario, measure, peer)))
                .map(peer -> row(scenario, measure, peer))
                .toList();
        if (rows.isEmpty()) {
            return rows;
        }
        List<String> lines = new ArrayList<>(List.of(
                "**" + scenario + ":** " + measure.heading().replace(" us", " ms"),
                "",
                "| store | Mortise | best peer | its figure | ratio |",
                "|---|--:|---|--:|--:|"));
        lines.addAll(rows);
        lines.add("");
        return lines;
    }

    /** The ratio is above 1 if Mortise did better. */
    private String row(Scenario scenario, Measure measure, Peer peer) {
        double unit = measure.unit.equals("us") ? 1e3 : 1;
        double own = value(scenario, measure, peer);
        Optional<Peer> best = bestRival(scenario, measure, peer);
        double other = best.map(rival -> value(scenario, measure, rival)).orElse(Double.NaN);
        return "| "
                + String.join(
                        " | ",
                        name(peer),
                        number(own / unit),
                        best.map(rival -> rival.title).orElse("-"),
                        number(other / unit),
                        Report.number(measure.lowerIsBetter ? other / own : own / other))
                + " |";
    }

    private Optional<Peer> bestRival(Scenario scenario, Measure measure, Peer peer) {
        return peer.rivals(scenario).stream()
                .filter(rival -> Double.isFinite(value(scenario, measure, rival)))
                .min(Comparator.comparingDouble(
                        rival -> value(scenario, measure, rival) * (measure.lowerIsBetter ? 1 : -1)));
    }

    /** Failures are listed for every run, because a median would hide one. */
    private List<String> failures() {
        List<String> lines = new ArrayList<>();
        for (int i = 0; i < runs.size(); i++) {
            for (Results.Row row : runs.get(i).rows()) {
                String where = "- Run " + (i + 1) + ", " + row.peer.tier().title + " (" + row.scenario.letter + "), "
                        + row.peer.title + ": ";
                if (row.failure != null) {
                    lines.add(where + row.failure);
                }
                for (Measure measure : List.of(OVERLAPS, LOST, FAILED_WAITS, FAILED_RELEASES, FAILED_CALLS)) {
                    if (row.worst(measure) > 0) {
                        lines.add(where + measure.label + " " + number(row.worst(measure)));
                    }
                }
            }
        }
        return lines;
    }

    /** An SVG plot of the busy service with 200 threads, above the other two scenarios with a network delay. */
    String plot() {
        List<Peer> withFloor =
                ours.stream().filter(peer -> peer.takesPart(REMOTE_ALONE)).toList();
        int second = 110 + BUSY_PITCH * ours.size();
        Map<String, Object> busy = section(
                "Busy service: 200 threads lock new names and work for 5 ms",
                80,
                labels(ours, BUSY_PITCH, 17),
                panel(150, "Locks per second; longer is better", bars(BUSY_200, RATE, ours, BUSY_PITCH)),
                panel(520, "Acquire and release, p99 in ms; shorter is better", bars(BUSY_200, P99, ours, BUSY_PITCH)));
        Map<String, Object> quiet = section(
                "Light load: medians; shorter is better",
                second + 30,
                labels(withFloor, PITCH, 24),
                panel(150, "Acquire and release, ms", bars(REMOTE_ALONE, P50, withFloor, PITCH)),
                panel(520, "Hand-off, ms", bars(REMOTE_HAND_OFF, P50, withFloor, PITCH)));
        return Report.render(
                "summary.svg",
                Map.of("sections", List.of(busy, quiet), "height", second + 36 + PITCH * withFloor.size()));
    }

    private static Map<String, Object> section(
            String heading,
            int top,
            List<Map<String, Object>> labels,
            Map<String, Object> left,
            Map<String, Object> right) {
        return Map.of("heading", heading, "top", top, "labels", labels, "panels", List.of(left, right));
    }

    private static Map<String, Object> panel(int left, String title, List<Map<String, Object>> bars) {
        return Map.of("left", left, "title", title, "bars", bars);
    }

    private static List<Map<String, Object>> labels(List<Peer> peers, int pitch, int baseline) {
        List<Map<String, Object>> labels = new ArrayList<>();
        peers.forEach(peer -> labels.add(Map.of("text", name(peer), "top", pitch * labels.size() + baseline)));
        return labels;
    }

    /** A bar of more than four times Mortise's longest is cut off, so that the others stay readable. */
    private List<Map<String, Object>> bars(Scenario scenario, Measure measure, List<Peer> peers, int pitch) {
        List<Map<String, Double>> groups =
                peers.stream().map(peer -> group(scenario, measure, peer)).toList();
        double limit = 4 * finiteMax(peers.stream().mapToDouble(peer -> value(scenario, measure, peer)));
        double most = Math.min(
                limit,
                finiteMax(groups.stream()
                        .flatMap(group -> group.values().stream())
                        .mapToDouble(value -> value)));
        List<Map<String, Object>> bars = new ArrayList<>();
        for (int i = 0; i < groups.size(); i++) {
            int top = pitch * i;
            for (Map.Entry<String, Double> bar : groups.get(i).entrySet()) {
                double value = bar.getValue();
                long width = Double.isFinite(value) ? Math.round(Math.min(1, value / most) * PLOT_WIDTH) : 0;
                bars.add(Map.of(
                        "kind",
                        bar.getKey(),
                        "top",
                        top,
                        "width",
                        width,
                        "after",
                        width + 4,
                        "value",
                        number(measure == RATE ? value : value / 1e3) + (value > most ? " (cut)" : "")));
                top += 13;
            }
        }
        return bars;
    }

    /** The values of the floor if there is one, of Mortise and of the best peer, by the style of their bars. */
    private Map<String, Double> group(Scenario scenario, Measure measure, Peer peer) {
        Map<String, Double> group = new LinkedHashMap<>();
        Peer floor = peer.floor(scenario);
        if (floor != null) {
            group.put("floor", value(scenario, measure, floor));
        }
        group.put("mortise", value(scenario, measure, peer));
        group.put(
                "peer",
                bestRival(scenario, measure, peer)
                        .map(rival -> value(scenario, measure, rival))
                        .orElse(Double.NaN));
        return group;
    }

    private static double finiteMax(DoubleStream values) {
        return values.filter(Double::isFinite).max().orElse(1);
    }

    private static String name(Peer peer) {
        int strategy = peer.title.indexOf(", ");
        return peer.tier().title + (strategy < 0 ? "" : peer.title.substring(strategy + 1));
    }

    private double value(Scenario scenario, Measure measure, Peer peer) {
        return Results.median(runs.stream()
                .mapToDouble(run -> run.median(scenario, measure, peer))
                .filter(Double::isFinite)
                .toArray());
    }

    private static String number(double value) {
        return Report.number(value).replaceFirst("\\.0+$", "");
    }
}
