package dev.mortise.lock.bench;

import static dev.mortise.lock.bench.Measure.*;
import static dev.mortise.lock.bench.Scenario.*;

import java.util.ArrayList;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.Function;
import java.util.function.ToDoubleFunction;
import java.util.stream.Collectors;
import java.util.stream.DoubleStream;
import java.util.stream.Stream;

/** The published table and plot. Each figure is the median over several runs of one run's median round. */
final class Summary {
    private static final double PLOT_WIDTH = 300;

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
        timed(lines, ALONE, "acquire and release");
        lines.add(row("**(b)** 32 names: rate, × closest peer", peer -> lead(DISTINCT, RATE, peer)));
        lines.add(row("**(c)** 16 threads: rate, × closest peer", peer -> lead(ONE_NAME, RATE, peer)));
        timed(lines, HAND_OFF, "hand-off");
        lines.add(row("hand-offs, % of acquisitions", peer -> number(value(HAND_OFF, MOVED, peer))));
        timed(lines, REMOTE_ALONE, "acquire and release at 1 ms");
        timed(lines, REMOTE_HAND_OFF, "hand-off at 1 ms");
        lines.add(row("**(e / h)** 1,000 / 10,000 held: lost", peer -> pair(IDLE, MANY_HELD, LOST, peer)));
        lines.add(row("lost by each peer, of 10,000", peer -> rivals(MANY_HELD, peer, LOST)));
        lines.add(row("heap per lock, bytes", peer -> pair(IDLE, MANY_HELD, HEAP, peer)));
        lines.add(row("each peer, at 10,000", peer -> rivals(MANY_HELD, peer, HEAP)));
        lines.add(row("acquire, µs per lock", peer -> pair(IDLE, MANY_HELD, ACQUIRE_TIME, peer)));
        lines.add(row("requests per second to hold them", peer -> pair(IDLE, MANY_HELD, REQUEST_RATE, peer)));
        lines.add(row("each peer, at 10,000", peer -> rivals(MANY_HELD, peer, REQUEST_RATE)));
        lines.add(row(
                "**(i / j)** 20 / 200 waiting: requests per hand-off",
                peer -> pair(FEW_WAITERS, MANY_WAITERS, REQUESTS, peer)));
        lines.add(row("each peer, at 200", peer -> rivals(MANY_WAITERS, peer, REQUESTS)));
        lines.add(row("hand-offs per second", peer -> pair(FEW_WAITERS, MANY_WAITERS, RATE, peer)));
        lines.add(row("each peer, at 200", peer -> rivals(MANY_WAITERS, peer, RATE)));
        lines.add(row(
                "**(k)** restart: lost / failed waits / failed releases",
                peer -> values(RESTART, peer, LOST, FAILED_WAITS, FAILED_RELEASES)));
        lines.add(row("each peer", peer -> rivals(RESTART, peer, LOST, FAILED_WAITS, FAILED_RELEASES)));
        lines.add(row("longest gap, ms", peer -> values(RESTART, peer, LONGEST_GAP)));
        lines.add(row("each peer", peer -> rivals(RESTART, peer, LONGEST_GAP)));
        lines.add("");
        lines.addAll(misses());
        return String.join("\n", lines) + "\n";
    }

    private void timed(List<String> lines, Scenario scenario, String what) {
        lines.add(row("**(" + scenario.letter + ")** " + what + ", µs", peer -> number(value(scenario, P50, peer))));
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
                for (Measure measure : List.of(OVERLAPS, LOST, FAILED_WAITS, FAILED_RELEASES)) {
                    if (row.worst(measure) > 0) {
                        lines.add(where + measure.label + " " + number(row.worst(measure)));
                    }
                }
            }
        }
        return lines;
    }

    /** An SVG plot of the two scenarios with a network delay. */
    String plot() {
        List<Map<String, Object>> panels = new ArrayList<>();
        for (Scenario scenario : List.of(REMOTE_ALONE, REMOTE_HAND_OFF)) {
            Map<Peer, double[]> groups = new EnumMap<>(Peer.class);
            for (Peer peer : ours) {
                double fastestRival = peer.rivals(scenario).stream()
                        .mapToDouble(rival -> value(scenario, P50, rival))
                        .filter(Double::isFinite)
                        .min()
                        .orElse(Double.NaN);
                double floor = value(scenario, P50, Objects.requireNonNull(peer.floor(scenario)));
                groups.put(peer, new double[] {floor, value(scenario, P50, peer), fastestRival});
            }
            panels.add(Map.of(
                    "left",
                    150 + 370 * panels.size(),
                    "title",
                    scenario == REMOTE_ALONE ? "Acquire and release, ms" : "Hand-off, ms",
                    "bars",
                    bars(groups)));
        }
        List<Map<String, Object>> labels = new ArrayList<>();
        ours.forEach(peer -> labels.add(Map.of("text", name(peer), "top", 50 * labels.size() + 24)));
        return Report.render("summary.svg", Map.of("panels", panels, "labels", labels));
    }

    /** A bar of more than four times Mortise's slowest is cut off, so that the others stay readable. */
    private static List<Map<String, Object>> bars(Map<Peer, double[]> groups) {
        double limit = 4 * finiteMax(groups.values().stream().mapToDouble(group -> group[1]));
        double most = Math.min(limit, finiteMax(groups.values().stream().flatMapToDouble(DoubleStream::of)));
        List<String> kinds = List.of("floor", "mortise", "peer");
        List<Map<String, Object>> bars = new ArrayList<>();
        for (double[] group : groups.values()) {
            for (int i = 0; i < group.length; i++) {
                long width = Double.isFinite(group[i]) ? Math.round(Math.min(1, group[i] / most) * PLOT_WIDTH) : 0;
                bars.add(Map.of(
                        "kind", kinds.get(i),
                        "top", 50 * (bars.size() / 3) + 13 * i,
                        "width", width,
                        "after", width + 4,
                        "value", number(group[i] / 1e3) + (group[i] > most ? " (cut)" : "")));
            }
        }
        return bars;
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
