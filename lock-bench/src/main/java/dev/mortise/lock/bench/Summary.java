package dev.mortise.lock.bench;

import static dev.mortise.lock.bench.Measure.*;
import static dev.mortise.lock.bench.Measure.CONNECTIONS;
import static dev.mortise.lock.bench.Measure.FAILED_CALLS;
import static dev.mortise.lock.bench.Measure.P99;
import static dev.mortise.lock.bench.Scenario.*;
import static dev.mortise.lock.bench.Scenario.BUSY_20;
import static dev.mortise.lock.bench.Scenario.BUSY_200;
import static dev.mortise.lock.bench.Scenario.BUSY_2000;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Function;
import java.util.function.ToDoubleFunction;
import java.util.stream.Collectors;
import java.util.stream.DoubleStream;
import java.util.stream.Stream;

/** The published table and plot. Each figure is the median over several runs of one run's median round. */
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

    /** A Markdown table with a column for each of Mortise's backends, and then the targets that were missed. */
    String markdown() {
        List<String> lines = new ArrayList<>();
        lines.add(row("", Summary::name));
        lines.add("|---".repeat(ours.size() + 1) + "|");
        List.of(BUSY_200, BUSY_20, BUSY_2000).forEach(scenario -> busy(lines, scenario));
        timed(lines, ALONE, "**one thread:** acquire and release");
        lines.add(row("**32 threads, 32 names:** rate, × closest peer", peer -> lead(DISTINCT, RATE, peer)));
        lines.add(row("**16 threads, one name:** rate, × closest peer", peer -> lead(ONE_NAME, RATE, peer)));
        timed(lines, HAND_OFF, "**four processes, one name:** hand-off");
        lines.add(row("hand-offs, % of acquisitions", peer -> number(value(HAND_OFF, MOVED, peer))));
        timed(lines, REMOTE_ALONE, "**one thread:** acquire and release at 1 ms");
        timed(lines, REMOTE_HAND_OFF, "**four clients take turns:** hand-off at 1 ms");
        lines.add(row("**1,000 / 10,000 locks held:** lost", peer -> pair(IDLE, MANY_HELD, LOST, peer)));
        lines.add(row("lost by each peer, of 10,000", peer -> rivals(MANY_HELD, peer, LOST)));
        lines.add(row("heap per lock, bytes", peer -> pair(IDLE, MANY_HELD, HEAP, peer)));
        lines.add(row("each peer, at 10,000", peer -> rivals(MANY_HELD, peer, HEAP)));
        lines.add(row("acquire, µs per lock", peer -> pair(IDLE, MANY_HELD, ACQUIRE_TIME, peer)));
        lines.add(row("requests per second to hold them", peer -> pair(IDLE, MANY_HELD, REQUEST_RATE, peer)));
        lines.add(row("each peer, at 10,000", peer -> rivals(MANY_HELD, peer, REQUEST_RATE)));
        lines.add(row(
                "**20 / 200 clients wait:** requests per hand-off",
                peer -> pair(FEW_WAITERS, MANY_WAITERS, REQUESTS, peer)));
        lines.add(row("each peer, at 200", peer -> rivals(MANY_WAITERS, peer, REQUESTS)));
        lines.add(row("hand-offs per second", peer -> pair(FEW_WAITERS, MANY_WAITERS, RATE, peer)));
        lines.add(row("each peer, at 200", peer -> rivals(MANY_WAITERS, peer, RATE)));
        lines.add(row(
                "**rolling restart:** lost / failed waits / failed releases",
                peer -> values(RESTART, peer, LOST, FAILED_WAITS, FAILED_RELEASES)));
        lines.add(row("each peer", peer -> rivals(RESTART, peer, LOST, FAILED_WAITS, FAILED_RELEASES)));
        lines.add(row("longest gap, ms", peer -> values(RESTART, peer, LONGEST_GAP)));
        lines.add(row("each peer", peer -> rivals(RESTART, peer, LONGEST_GAP)));
        lines.add("");
        lines.addAll(misses());
        return String.join("\n", lines) + "\n";
    }

    private void busy(List<String> lines, Scenario scenario) {
        lines.add(row("**" + scenario.title + ":** locks per second", peer -> values(scenario, peer, RATE)));
        lines.add(row("rate, × closest peer", peer -> lead(scenario, RATE, peer)));
        lines.add(row("p99, ms: Mortise (each peer)", peer -> beside(scenario, P99, 1e3, peer)));
        lines.add(row("connections: Mortise (each peer)", peer -> beside(scenario, CONNECTIONS, 1, peer)));
        lines.add(row("failed calls: Mortise (each peer)", peer -> beside(scenario, FAILED_CALLS, 1, peer)));
    }

    private String beside(Scenario scenario, Measure measure, double unit, Peer peer) {
        return peer.rivals(scenario).stream()
                .map(rival -> number(value(scenario, measure, rival) / unit))
                .collect(Collectors.joining("; ", number(value(scenario, measure, peer) / unit) + " (", ")"));
    }

    private void timed(List<String> lines, Scenario scenario, String what) {
        lines.add(row(what + ", µs", peer -> number(value(scenario, P50, peer))));
        lines.add(row("speed, × floor", peer -> {
            Peer floor = peer.floor(scenario);
            return floor == null ? "-" : ratio(run -> run.speedUps(scenario, P50, peer, floor));
        }));
        lines.add(row("speed, × closest peer", peer -> lead(scenario, P50, peer)));
    }

    /** Failures are listed for every run, because a median would hide one. */
    private List<String> misses() {
        List<String> lines = new ArrayList<>();
        List<List<Goals.Goal>> goals = runs.stream().map(Goals::of).toList();
        for (int i = 0; i < goals.get(0).size(); i++) {
            int index = i;
            Goals.Goal goal = goals.get(0).get(i);
            double[] values = goals.stream()
                    .mapToDouble(run -> run.get(index).value())
                    .filter(Double::isFinite)
                    .toArray();
            if (values.length > 0 && !goal.target().test(Results.median(values))) {
                lines.add("- Missed: " + goal.text() + ": " + Goals.spread(values));
            }
        }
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
        DoubleStream rivals = peer.rivals(scenario).stream()
                .mapToDouble(rival -> value(scenario, measure, rival))
                .filter(Double::isFinite);
        group.put("peer", (measure.lowerIsBetter ? rivals.min() : rivals.max()).orElse(Double.NaN));
        return group;
    }

    private static double finiteMax(DoubleStream values) {
        return values.filter(Double::isFinite).max().orElse(1);
    }

    private String row(String title, Function<Peer, String> cell) {
        return ours.stream().map(cell).collect(Collectors.joining(" | ", "| " + title + " | ", " |"));
    }

    private static String name(Peer peer) {
        int strategy = peer.title.indexOf(", ");
        return peer.tier().title + (strategy < 0 ? "" : peer.title.substring(strategy + 1));
    }

    private double median(ToDoubleFunction<Results> figure) {
        return Results.median(
                runs.stream().mapToDouble(figure).filter(Double::isFinite).toArray());
    }

    private double value(Scenario scenario, Measure measure, Peer peer) {
        return median(run -> run.median(scenario, measure, peer));
    }

    private String values(Scenario scenario, Peer peer, Measure... measures) {
        return !peer.takesPart(scenario)
                ? "-"
                : Stream.of(measures)
                        .map(measure -> number(value(scenario, measure, peer)))
                        .collect(Collectors.joining(" / "));
    }

    private String pair(Scenario small, Scenario large, Measure measure, Peer peer) {
        return values(small, peer, measure) + " / " + values(large, peer, measure);
    }

    private String rivals(Scenario scenario, Peer peer, Measure... measures) {
        return !peer.takesPart(scenario) || peer.rivals(scenario).isEmpty()
                ? "-"
                : peer.rivals(scenario).stream()
                        .map(rival -> values(scenario, rival, measures))
                        .collect(Collectors.joining("; "));
    }

    private String lead(Scenario scenario, Measure measure, Peer peer) {
        return ratio(run -> run.speedUpsOverClosestRival(scenario, measure, peer));
    }

    private String ratio(Function<Results, double[]> rounds) {
        return number(median(run -> Results.median(rounds.apply(run))));
    }

    private static String number(double value) {
        return Report.number(value).replaceFirst("\\.0+$", "");
    }
}
