package dev.mortise.lock.bench;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** The published tables, in Markdown. The figures are the first run's, and each ratio is given for every run. */
final class Summary {
    /** A row of a table: Mortise on one store, and the peers that it is compared with. */
    private record Match(String name, Peer own, List<Peer> rivals) {}

    private final List<Results> runs;
    private final Results run;
    private final List<Match> matches = new ArrayList<>();

    Summary(List<Results> runs) {
        this.runs = List.copyOf(runs);
        run = runs.get(0);
        for (Tier tier : Tier.values()) {
            for (Peer own : Peer.all(tier, Peer.Kind.MORTISE)) {
                matches.add(new Match(own.title.replace("Mortise", tier.title), own, Peer.all(tier, Peer.Kind.PEER)));
            }
            if (tier == Tier.REDIS) {
                matches.add(new Match(
                        "Redis, ShedLock that checks the owner", Peer.MORTISE_REDIS, List.of(Peer.SHEDLOCK_SAFE)));
                matches.add(new Match(
                        "Redis, fastest peer that also fences", Peer.MORTISE_REDIS, List.of(Peer.FENCED_LOCK)));
            }
        }
    }

    String markdown() {
        return wide("A busy service: Mortise (ratio to the best peer)", "threads", Scenario.BUSY, Scenario.BUSY_2000)
                + narrow("One thread: acquire and release", Scenario.ONE_THREAD)
                + narrow("Hand-off among four clients", Scenario.HAND_OFF)
                + narrow("A hot lock: 16 threads on one name", Scenario.HOT_LOCK)
                + wide("Held locks: Mortise / the best peer", "locks", Scenario.HELD_1000, Scenario.HELD_10000)
                + "Versions: " + String.join(", ", run.versions) + ".\n\n"
                + notes();
    }

    private String narrow(String title, Scenario scenario) {
        Measure measure = scenario.headlines().get(0);
        boolean floor = scenario == Scenario.ONE_THREAD;
        return table(
                title + ", " + measure.label,
                "| store |" + (floor ? " floor |" : "") + " Mortise | best peer | its figure | ratio |\n" + "|---|"
                        + (floor ? "--:|" : "") + "--:|---|--:|--:|\n",
                match -> (floor ? best(scenario, measure, Peer.all(match.own.tier, Peer.Kind.FLOOR)) + " | " : "")
                        + String.join(
                                " | ",
                                number(run.median(scenario, measure, match.own)),
                                bestName(scenario, measure, match),
                                best(scenario, measure, match.rivals),
                                ratios(scenario, measure, match)),
                scenario);
    }

    /** Two sizes of one scenario. A cell names its best peer if that differs from the row's. */
    private String wide(String title, String unit, Scenario... sizes) {
        StringBuilder head = new StringBuilder("| store | best peer |");
        for (Scenario scenario : sizes) {
            List<Measure> measures = scenario.headlines();
            head.append(" %s %s: %s | %s |"
                    .formatted(number(scenario.size), unit, measures.get(0).label, measures.get(1).label));
        }
        return table(title, head + "\n|---|---|--:|--:|--:|--:|\n", match -> cells(match, sizes), sizes);
    }

    private String cells(Match match, Scenario... sizes) {
        String usual = "-";
        StringBuilder cells = new StringBuilder();
        for (Scenario scenario : sizes) {
            for (Measure measure : scenario.headlines()) {
                String name = bestName(scenario, measure, match);
                usual = usual.equals("-") ? name : usual;
                cells.append(" | ")
                        .append(number(run.median(scenario, measure, match.own)))
                        .append(
                                scenario.isHeld()
                                        ? " / " + best(scenario, measure, match.rivals)
                                        : " (" + ratios(scenario, measure, match) + ")")
                        .append(name.equals(usual) || name.equals("-") ? "" : ", " + name);
            }
        }
        return usual + cells;
    }

    private String table(String title, String head, Function<Match, String> cells, Scenario... scenarios) {
        String rows = matches.stream()
                .filter(match -> Arrays.stream(scenarios).anyMatch(scenario -> isMeasured(scenario, match)))
                .map(match -> "| " + match.name + " | " + cells.apply(match) + " |\n")
                .collect(Collectors.joining());
        return rows.isEmpty() ? "" : "**" + title + "**\n\n" + head + rows + "\n";
    }

    private boolean isMeasured(Scenario scenario, Match match) {
        return match.rivals.stream().anyMatch(rival -> rival.takesPart(scenario))
                && !Double.isNaN(run.median(scenario, scenario.headlines().get(0), match.own));
    }

    private String best(Scenario scenario, Measure measure, List<Peer> peers) {
        return run.best(scenario, measure, peers)
                .map(peer -> number(run.median(scenario, measure, peer)))
                .orElse("-");
    }

    private String bestName(Scenario scenario, Measure measure, Match match) {
        return run.best(scenario, measure, match.rivals).map(peer -> peer.title).orElse("-");
    }

    private List<Double> ratioOfEachRun(Scenario scenario, Measure measure, Match match) {
        return runs.stream()
                .map(each -> each.ratio(scenario, measure, match.own, match.rivals))
                .toList();
    }

    private String ratios(Scenario scenario, Measure measure, Match match) {
        return ratioOfEachRun(scenario, measure, match).stream()
                .map(Summary::number)
                .collect(Collectors.joining(", "));
    }

    /** Where the runs disagree on who is ahead, the CPU where Mortise loses, and every failure. */
    private String notes() {
        StringBuilder notes = new StringBuilder();
        for (Scenario scenario : Scenario.values()) {
            for (Match match : matches) {
                String where = match.name + ", " + scenario;
                for (Measure measure : scenario.headlines()) {
                    List<Double> ratios = ratioOfEachRun(scenario, measure, match);
                    if (ratios.stream().anyMatch(ratio -> ratio < 1)
                            && ratios.stream().anyMatch(ratio -> ratio > 1)) {
                        notes.append("- The runs disagree on %s, %s: %s\n"
                                .formatted(where, measure.label, ratios(scenario, measure, match)));
                    }
                }
                Measure lead = scenario.headlines().get(0);
                if (!scenario.isHeld() && run.ratio(scenario, lead, match.own, match.rivals) < 1) {
                    Peer rival = run.best(scenario, lead, match.rivals).orElseThrow();
                    notes.append("- Behind on %s: %s; %s\n"
                            .formatted(where, cpu(scenario, match.own), cpu(scenario, rival)));
                }
            }
        }
        for (int i = 0; i < runs.size(); i++) {
            for (Results.Row row : runs.get(i).rows()) {
                String where =
                        "- Run " + (i + 1) + ", " + row.peer.tier.title + ", " + row.scenario + ", " + row.peer.title;
                failures(row).forEach(failure -> notes.append(where + ": " + failure + "\n"));
            }
        }
        return notes.toString();
    }

    private String cpu(Scenario scenario, Peer peer) {
        return String.format(
                Locale.ROOT,
                "%s needs %.3f ms of client CPU a lock and %.3f of the server's",
                peer.title,
                run.median(scenario, Measure.CPU, peer),
                run.median(scenario, Measure.SERVER_CPU, peer));
    }

    /** Sums all rounds, because a median would hide a failure. */
    private static Stream<String> failures(Results.Row row) {
        return Stream.concat(
                Stream.ofNullable(row.failure),
                Stream.of(Measure.OVERLAPS, Measure.LOST, Measure.FAILED_CALLS)
                        .filter(measure -> row.values(measure).sum() > 0)
                        .map(measure ->
                                measure.label + " " + (long) row.values(measure).sum()));
    }

    /** One line with all of a peer's medians, which the tables give only for the best peer. */
    static String details(Results results, Results.Row row) {
        Stream<String> medians = Arrays.stream(Measure.values())
                .filter(measure -> measure.compareTo(Measure.COUNT) < 0
                        && row.values(measure).count() > 0)
                .map(measure -> measure.label + " " + number(results.median(row.scenario, measure, row.peer)));
        return Stream.concat(medians, failures(row))
                .collect(Collectors.joining(
                        ", ", row.peer.tier.title + ", " + row.scenario + ", " + row.peer.title + ": ", ""));
    }

    private static String number(double value) {
        int digits = Math.abs(value) >= 100 || value == 0 ? 0 : Math.abs(value) >= 10 ? 1 : 2;
        return Double.isFinite(value) ? String.format(Locale.ROOT, "%,." + digits + "f", value) : "-";
    }
}
