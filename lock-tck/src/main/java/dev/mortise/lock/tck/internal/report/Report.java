package dev.mortise.lock.tck.internal.report;

import com.google.gson.Gson;
import com.google.gson.GsonBuilder;
import com.samskivert.mustache.Mustache;
import dev.mortise.lock.internal.StoreAddress;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Guarantees;
import dev.mortise.lock.spi.Providers;
import dev.mortise.lock.spi.StoreEvent;
import dev.mortise.lock.tck.internal.model.Durations;
import dev.mortise.lock.tck.internal.model.Event;
import dev.mortise.lock.tck.internal.model.History;
import dev.mortise.lock.tck.internal.model.Rule;
import dev.mortise.lock.tck.internal.run.Findings.Shown;
import dev.mortise.lock.tck.internal.run.RuleResult;
import dev.mortise.lock.tck.internal.run.RuleResult.Evidence;
import dev.mortise.lock.tck.internal.run.RuleResult.Status;
import dev.mortise.lock.tck.internal.scenario.Scenario;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.Reader;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The report of one run: a self-contained HTML page, and the same content as JSON in the format that docs/report.md
 * describes.
 */
public final class Report {
    /** The version of the JSON format. It increases when a change would break readers of the previous one. */
    public static final int VERSION = 1;

    static final Map<Character, String> CHAPTERS = new TreeMap<>(Map.of(
            '0',
            "Declaration and connection",
            '1',
            "Exclusion",
            '2',
            "Ownership",
            '3',
            "Leases",
            '4',
            "Waiting",
            '5',
            "Tokens",
            '6',
            "Faults of the store",
            '7',
            "Unknown outcomes and hand-over",
            '8',
            "Routine operation",
            '9',
            "Optional features"));

    private static final Gson GSON =
            new GsonBuilder().setPrettyPrinting().disableHtmlEscaping().create();

    private final RunRecord outcome;
    private final String title;
    private final String replay;
    private final Instant started;
    private final Duration took;
    private final List<RuleResult> results;
    private final Overview overview;
    private final @Nullable String secret;

    /**
     * Creates the report of a finished run.
     *
     * @param title what was run, in a few words
     * @param replay the command that repeats the run, where {@code {}} stands for {@code seed=…} or {@code replay=…}
     */
    public Report(RunRecord outcome, String title, String replay, Instant started, Duration took) {
        this.outcome = outcome;
        this.title = title;
        this.replay = replay;
        this.started = started;
        this.took = took;
        results = List.copyOf(outcome.results().values());
        overview = Overview.of(outcome);
        secret = outcome.store()
                .uri()
                .flatMap(uri -> new StoreAddress(uri, outcome.store().options(), Providers.find())
                        .parsed()
                        .password())
                .filter(password -> password.length() >= 4)
                .orElse(null);
    }

    /** Writes {@code name.html} and {@code name.json}, and creates the folder if needed. */
    public void write(Path folder, String name) throws IOException {
        Files.createDirectories(folder.resolve(name).toAbsolutePath().getParent());
        Files.writeString(folder.resolve(name + ".json"), json(), StandardCharsets.UTF_8);
        Files.writeString(folder.resolve(name + ".html"), html(), StandardCharsets.UTF_8);
    }

    /** The warnings and the overview as lines of plain text. */
    public List<String> overview() {
        return Stream.concat(
                        overview.warnings().stream().map(warning -> "warning: " + warning),
                        overview.lines().stream().map(line -> line.label() + ": " + line.text()))
                .map(line -> String.valueOf(clean(line)))
                .toList();
    }

    public String json() {
        return GSON.toJson(clean(tree(false))) + "\n";
    }

    public String html() {
        try (Reader template = template("report")) {
            return Mustache.compiler()
                    .defaultValue("")
                    .emptyStringIsFalse(true)
                    .withLoader(Report::template)
                    .compile(template)
                    .execute(clean(tree(true)));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private static Reader template(String name) {
        return new InputStreamReader(
                Objects.requireNonNull(Report.class.getResourceAsStream(name + ".html"), name), StandardCharsets.UTF_8);
    }

    // Report content

    /** Builds the report's content in output order, for the HTML page or for the JSON. */
    private Map<String, Object> tree(boolean page) {
        Map<String, Object> all = new LinkedHashMap<>();
        all.put("format", "mortise-tck");
        all.put("version", VERSION);
        all.put("title", title);
        all.put("verdict", outcome.failed() ? "failed" : "passed");
        all.putAll(counts(results));
        all.put(
                "complete",
                outcome.aborted() == null
                        && outcome.results().keySet().containsAll(RunRecord.rulesOf(outcome.store())));
        if (outcome.aborted() != null) {
            all.put("aborted", outcome.aborted());
        }
        all.put(
                "broken",
                outcome.failures().stream().map(r -> r.rule().number()).toList());
        all.put(
                "knownFailures",
                overview.knownFailures().stream().map(r -> r.rule().number()).toList());
        all.put("warnings", overview.warnings());
        all.put("serverVersion", overview.serverVersion().orElse("unknown"));
        all.put("stakes", overview.stakes().map(Enum::name).orElse("none"));
        all.put("verifiedStakes", overview.verifiedStakes().map(Enum::name).orElse("none"));
        all.put(
                "rulesNotTested",
                overview.untestedRules().values().stream().flatMap(List::stream).toList());
        all.put(
                "eventsNotTested",
                overview.untestedEvents().keySet().stream().map(Enum::name).toList());
        all.put(
                "store",
                page ? entries(outcome.store().about()) : outcome.store().about());
        all.put("run", page ? entries(run(true)) : run(false));
        if (!outcome.isPlain()) {
            all.put("declared", page ? Map.of("entries", entries(declared(true))) : declared(false));
            all.put(
                    "events",
                    Stream.of(StoreEvent.values())
                            .map(event -> event(event, page))
                            .toList());
        }
        all.put("chapters", chapters(page));
        all.put("shown", shown(page));
        if (page) {
            all.put("plain", outcome.isPlain());
            all.put("crossed", outcome.failed());
            all.put("failed", !outcome.failures().isEmpty());
            all.put(
                    "failures",
                    outcome.failures().stream().map(r -> rule(r, true)).toList());
            all.put(
                    "caution",
                    !overview.warnings().isEmpty()
                            || !overview.knownFailures().isEmpty()
                            || (outcome.isPlain() && !outcome.findings().shown().isEmpty()));
            all.put("warned", !overview.warnings().isEmpty());
            all.put(
                    "overview",
                    overview.lines().stream()
                            .map(line -> Map.of("key", line.label(), "value", line.text()))
                            .toList());
            all.put("unsafe", !outcome.findings().shown().isEmpty());
            all.put(
                    "pictures",
                    !outcome.findings().shown().isEmpty()
                            || results.stream()
                                    .map(RuleResult::evidence)
                                    .anyMatch(e -> e != null && e.history() != null));
            all.put("summary", summary());
            all.put(
                    "started",
                    started.truncatedTo(ChronoUnit.MINUTES)
                            .toString()
                            .replace('T', ' ')
                            .replace(":00Z", " UTC"));
        }
        return all;
    }

    private String summary() {
        long passed = count(results, Status.PASSED);
        long failed = count(results, Status.FAILED);
        long skipped = count(results, Status.SKIPPED);
        long known = count(results, Status.KNOWN);
        int warnings = overview.warnings().size();
        return (outcome.aborted() == null ? "" : "The run was aborted: ")
                + passed
                + (passed == 1 ? " rule holds" : " rules hold")
                + (failed == 0 ? "" : ", " + failed + " broken")
                + (known == 0 ? "" : ", " + known + (known == 1 ? " known failure" : " known failures"))
                + (skipped == 0 ? "" : ", " + skipped + " not tested")
                + (warnings == 0 ? "" : ", " + warnings + (warnings == 1 ? " warning" : " warnings"));
    }

    private static long count(Collection<RuleResult> results, Status status) {
        return results.stream().filter(result -> result.status() == status).count();
    }

    private static Map<String, Object> counts(Collection<RuleResult> results) {
        Map<String, Object> counts = new LinkedHashMap<>();
        for (Status status : Status.values()) {
            counts.put(word(status), count(results, status));
        }
        return counts;
    }

    private static String word(Enum<?> value) {
        return value.name().toLowerCase(Locale.ROOT);
    }

    private static String said(Enum<?> value) {
        return word(value).replace('_', ' ');
    }

    /** Converts a map to a list that Mustache can iterate over. */
    private static List<Map<String, Object>> entries(Map<String, ?> map) {
        return map.entrySet().stream()
                .map(each -> Map.<String, Object>of("key", each.getKey(), "value", each.getValue()))
                .toList();
    }

    private Map<String, Object> run(boolean page) {
        Duration lease = outcome.settings().delays().shortLease(outcome.guarantees(), 1);
        String machine = Runtime.getRuntime().availableProcessors() + " processors, " + System.getProperty("os.name")
                + " " + System.getProperty("os.arch");
        Map<String, Object> run = new LinkedHashMap<>();
        if (page) {
            run.put("time", Durations.text(took));
            run.put(
                    "phases",
                    outcome.phaseTimes().entrySet().stream()
                            .filter(each -> each.getValue().toMillis() >= 10)
                            .map(each -> Durations.text(each.getValue()) + " " + each.getKey())
                            .collect(Collectors.joining(", ")));
            run.put(
                    "scenarios",
                    outcome.findings().playedScenarios() + " ("
                            + outcome.findings().generatedScenarios() + " generated by jqwik), with leases of "
                            + Durations.text(lease) + " or longer");
            run.put("seed", outcome.settings().seed());
            run.put("processes", outcome.findings().processes());
            if (!outcome.findings().idle().isZero()) {
                run.put("idle time", Durations.text(outcome.findings().idle()) + " before a name was used again");
            }
            run.put("machine", machine + ", Java " + Runtime.version());
            return run;
        }
        run.put("started", started.truncatedTo(ChronoUnit.SECONDS).toString());
        run.put("millis", took.toMillis());
        List<Map<String, Object>> phases = new ArrayList<>();
        outcome.phaseTimes().forEach((phase, time) -> {
            Map<String, Object> one = new LinkedHashMap<>();
            one.put("phase", phase);
            one.put("millis", time.toMillis());
            phases.add(one);
        });
        run.put("phases", phases);
        run.put("scenarios", outcome.findings().playedScenarios());
        run.put("generatedScenarios", outcome.findings().generatedScenarios());
        run.put("schedules", outcome.findings().playedSchedules());
        run.put("generatedSchedules", outcome.findings().generatedSchedules());
        run.put("leaseMillis", lease.toMillis());
        run.put("idleMillis", outcome.findings().idle().toMillis());
        run.put("seed", outcome.settings().seed());
        run.put("processes", outcome.findings().processes());
        run.put("machine", machine);
        run.put("java", Runtime.version().toString());
        return run;
    }

    private Map<String, Object> declared(boolean page) {
        Guarantees g = outcome.guarantees();
        Map<String, Object> declared = new LinkedHashMap<>();
        declared.put("consistency", g.consistency().name());
        if (page) {
            declared.put(
                    "leases",
                    Durations.text(g.shortestLease()) + " to " + Durations.text(g.longestLease()) + ", in steps of "
                            + Durations.text(g.granularity()));
        } else {
            declared.put(
                    "exclusionSurvives",
                    g.exclusionSurvives().stream().map(Enum::name).toList());
            declared.put(
                    "tokensSurvive", g.tokensSurvive().stream().map(Enum::name).toList());
            declared.put("shortestLeaseMillis", g.shortestLease().toMillis());
            declared.put("longestLeaseMillis", g.longestLease().toMillis());
            declared.put("granularityMillis", g.granularity().toNanos() / 1e6);
        }
        Set<Duration> leases = new TreeSet<>(List.of(
                outcome.settings().delays().shortLease(g, 1),
                fit(Duration.ofSeconds(10), g),
                fit(Duration.ofSeconds(30), g)));
        if (page) {
            declared.put(
                    "freed within",
                    leases.stream()
                            .map(lease ->
                                    Durations.text(g.freedWithin(lease)) + " (lease of " + Durations.text(lease) + ")")
                            .collect(Collectors.joining(", ")));
        } else {
            List<Map<String, Object>> freed = new ArrayList<>();
            for (Duration lease : leases) {
                Map<String, Object> one = new LinkedHashMap<>();
                one.put("leaseMillis", lease.toMillis());
                one.put("withinMillis", g.freedWithin(lease).toMillis());
                freed.add(one);
            }
            declared.put("freed", freed);
            declared.put("quarantines", g.quarantines());
        }
        if (page) {
            if (g.quarantines()) {
                declared.put(
                        "after a crash",
                        "the lock stays unavailable for up to that long again, counted from the next acquire");
            }
            declared.put("fair", g.fair() ? "yes" : "no");
            declared.put("outlives its client", g.outlivesClient() ? "yes" : "no");
            declared.put("keeps marks", g.marks() ? "yes" : "no");
            declared.put("lists its locks", g.lists() ? "yes" : "no");
        } else {
            declared.put("fair", g.fair());
            declared.put("outlivesClient", g.outlivesClient());
            declared.put("marks", g.marks());
            declared.put("lists", g.lists());
        }
        return declared;
    }

    private static Duration fit(Duration lease, Guarantees g) {
        Duration least = lease.compareTo(g.shortestLease()) < 0 ? g.shortestLease() : lease;
        return least.compareTo(g.longestLease()) > 0 ? g.longestLease() : least;
    }

    private Map<String, Object> event(StoreEvent event, boolean page) {
        Map<String, Object> row = new LinkedHashMap<>();
        row.put("event", event.name());
        row.put("exclusionSurvives", outcome.guarantees().exclusionSurvives().contains(event));
        row.put("tokensSurvive", outcome.guarantees().tokensSurvive().contains(event));
        List<Map<String, Object>> faults = new ArrayList<>();
        List<String> said = new ArrayList<>();
        outcome.findings().caused().forEach((fault, times) -> {
            if (fault.event() == event) {
                Map<String, Object> one = new LinkedHashMap<>();
                one.put("fault", fault.name());
                one.put("times", times);
                faults.add(one);
                said.add(said(fault) + " \u00d7 " + times);
            }
        });
        row.put("caused", faults);
        String untested = overview.untestedEvents().get(event);
        String otherwise = untested != null
                ? "not tested: " + untested
                : event == StoreEvent.CLIENT_CRASH
                        ? "client processes: " + outcome.findings().processes()
                        : "in all scenarios";
        if (page) {
            row.put("name", said(event));
            row.put("exclusion", overview.status(event, true));
            row.put("tokens", overview.status(event, false));
            row.put("faults", said.isEmpty() ? otherwise : String.join(", ", said));
        } else if (faults.isEmpty()) {
            row.put("note", otherwise);
        }
        return row;
    }

    private List<Map<String, Object>> chapters(boolean page) {
        List<Map<String, Object>> chapters = new ArrayList<>();
        CHAPTERS.forEach((number, name) -> {
            List<RuleResult> here = results.stream()
                    .filter(result -> result.rule().number().charAt(0) == number)
                    .toList();
            if (!here.isEmpty()) {
                Map<String, Object> chapter = new LinkedHashMap<>();
                chapter.put("chapter", number.toString());
                chapter.put("title", name);
                chapter.putAll(counts(here));
                chapter.put(
                        "rules", here.stream().map(result -> rule(result, page)).toList());
                chapters.add(chapter);
            }
        });
        return chapters;
    }

    private Map<String, Object> rule(RuleResult result, boolean page) {
        Map<String, Object> rule = new LinkedHashMap<>();
        rule.put("rule", result.rule().number());
        rule.put("must", result.rule().must);
        rule.put("why", result.rule().intent);
        rule.put("verdict", word(result.status()));
        rule.put("tries", result.tries());
        rule.put("millis", result.took().toMillis());
        if (result.status() == Status.SKIPPED) {
            rule.put("reason", result.message());
        }
        if (result.status() == Status.KNOWN) {
            rule.put("knownFailure", result.message());
        }
        Evidence evidence = result.evidence();
        if (evidence != null) {
            Map<String, Object> failure = failure(result.rule(), evidence, page);
            if (page) {
                rule.putAll(failure);
            } else {
                rule.put("failure", failure);
            }
        }
        if (page) {
            rule.put(
                    "mark",
                    switch (result.status()) {
                        case PASSED -> "\u2713 holds";
                        case FAILED -> "\u2717 broken";
                        case KNOWN -> "\u26a0 known failure";
                        case SKIPPED -> "\u2013 not tested";
                    });
            String time = result.took().toMillis() < 50 ? "" : Durations.text(result.took());
            rule.put("time", time);
            rule.put(
                    "tried",
                    result.tries() == 0
                            ? ""
                            : result.tries()
                                    + (result.tries() == 1 ? " try" : " tries")
                                    + (time.isEmpty() ? "" : ", " + time));
        }
        return rule;
    }

    private Map<String, Object> failure(Rule rule, Evidence evidence, boolean page) {
        Map<String, Object> failure = new LinkedHashMap<>();
        failure.put("seen", evidence.seen());
        failure.put("lookAt", rule.check);
        failure.put("seed", outcome.settings().seed());
        Scenario scenario = evidence.scenario();
        Scenario foundAs = evidence.foundAs();
        if (scenario != null && foundAs != null) {
            failure.put("origin", foundAs.origin());
            failure.put("scenario", scenario.text());
            if (foundAs.steps().size() > scenario.steps().size()) {
                failure.put("foundAs", foundAs.text());
            }
        }
        failure.put("replay", replay(scenario));
        Duration lease = evidence.lease();
        if (lease != null) {
            failure.put("leaseMillis", lease.toMillis());
        }
        History history = evidence.history();
        if (history != null) {
            history(failure, history, "rule-" + rule.number(), "Rule " + rule.number() + " broken", page);
        }
        return failure;
    }

    private String replay(@Nullable Scenario scenario) {
        return scenario == null || scenario.steps().isEmpty()
                ? replay.replace("{}", "seed=" + outcome.settings().seed())
                : replay.replace("{}", "replay=" + scenario.text());
    }

    private static void history(Map<String, Object> to, History history, String id, String title, boolean page) {
        if (page) {
            to.put("picture", new Raw(Timeline.of(history, id.replace('.', '-'), title)));
            to.put("timeline", history.timeline());
        } else {
            to.put("history", events(history));
        }
    }

    private static List<Map<String, Object>> events(History history) {
        List<Event> events = history.events();
        long start = events.isEmpty() ? 0 : events.get(0).invoked();
        List<Map<String, Object>> all = new ArrayList<>();
        for (Event e : events) {
            Map<String, Object> one = new LinkedHashMap<>();
            one.put("op", word(e.op()));
            if (e.client() >= 0) {
                one.put("client", e.client());
            }
            if (e.attempt() >= 0) {
                one.put("attempt", e.attempt());
            }
            if (e.other() >= 0) {
                one.put("after", e.other());
            }
            one.put("name", e.name());
            one.put("outcome", word(e.outcome()));
            one.put("calledMillis", (e.invoked() - start) / 1e6);
            if (e.returned() != Long.MAX_VALUE) {
                one.put("answeredMillis", (e.returned() - start) / 1e6);
            }
            if (e.token() > 0 && e.token() != Event.NO_TOKEN) {
                one.put("token", e.token());
            }
            if (e.token() > 0 && e.lease() > 0 && e.outcome() == Event.Outcome.DONE) {
                one.put("sinceMillis", (e.since() - start) / 1e6);
                one.put("leaseMillis", e.lease() / 1e6);
            }
            all.add(one);
        }
        return all;
    }

    private List<Map<String, Object>> shown(boolean page) {
        List<Map<String, Object>> all = new ArrayList<>();
        for (Shown each : outcome.findings().shown()) {
            Map<String, Object> one = new LinkedHashMap<>();
            String fault = each.faultName().toLowerCase(Locale.ROOT);
            one.put("fault", each.faultName());
            one.put("event", each.event().name());
            one.put("what", each.what());
            one.put("exclusionBroken", each.exclusion());
            one.put("tokensBroken", each.tokens());
            String id = "shown-" + all.size() + "-" + fault;
            history(one, each.history(), id, "Timeline of the fault: " + fault.replace('_', ' '), page);
            if (page) {
                one.put("fault", fault.replace('_', ' '));
                one.put("event", said(each.event()));
            }
            all.add(one);
        }
        return all;
    }

    // Sanitizing

    /** HTML that is inserted into the page as it is. */
    private record Raw(String html) {
        @Override
        public String toString() {
            return html;
        }
    }

    /** Masks the password, and escapes characters that control a terminal or the text direction. */
    private @Nullable Object clean(@Nullable Object value) {
        if (value instanceof String text) {
            String open = secret == null ? text : text.replace(secret, "***");
            return open.lines().map(Claim::printable).collect(Collectors.joining("\n"));
        }
        if (value instanceof Raw raw) {
            return secret == null ? raw.html : raw.html.replace(Timeline.escape(secret), "***");
        }
        if (value instanceof Map<?, ?> map) {
            Map<String, Object> cleaned = new LinkedHashMap<>();
            map.forEach((key, each) -> cleaned.put(key.toString(), clean(each)));
            return cleaned;
        }
        return value instanceof List<?> list ? list.stream().map(this::clean).toList() : value;
    }
}
