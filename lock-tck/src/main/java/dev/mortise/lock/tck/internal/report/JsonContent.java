package dev.mortise.lock.tck.internal.report;

import static dev.mortise.lock.tck.internal.report.Fields.each;
import static dev.mortise.lock.tck.internal.report.Fields.word;

import dev.mortise.lock.internal.Versions;
import dev.mortise.lock.spi.Guarantees;
import dev.mortise.lock.spi.StoreEvent;
import dev.mortise.lock.tck.Fault;
import dev.mortise.lock.tck.internal.model.Delays;
import dev.mortise.lock.tck.internal.model.Event;
import dev.mortise.lock.tck.internal.model.History;
import dev.mortise.lock.tck.internal.model.Rule;
import dev.mortise.lock.tck.internal.run.Findings;
import dev.mortise.lock.tck.internal.run.Findings.Shown;
import dev.mortise.lock.tck.internal.run.RuleResult;
import dev.mortise.lock.tck.internal.run.RuleResult.Evidence;
import dev.mortise.lock.tck.internal.run.RuleResult.Status;
import dev.mortise.lock.tck.internal.scenario.Scenario;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Function;
import java.util.stream.Stream;

/**
 * The content of the JSON report, in the format that docs/internals/tck.md describes.
 *
 * @param replay the command that repeats the run, where {@code {}} stands for {@code seed=…} or {@code replay=…}
 */
record JsonContent(RunRecord outcome, Overview overview, String title, String replay, Instant started, Duration took) {
    private static final List<String> CHAPTERS = List.of(
            "Declaration and connection",
            "Exclusion",
            "Ownership",
            "Leases",
            "Waiting",
            "Tokens",
            "Faults of the store",
            "Unknown outcomes and hand-over",
            "Routine operation",
            "Optional features");

    Fields all() {
        Fields all = new Fields()
                .with("format", "mortise-tck")
                .with("version", Report.VERSION)
                .with("title", title)
                .with("verdict", outcome.failed() ? "failed" : "passed");
        boolean judgedAll = outcome.results().keySet().containsAll(RunRecord.rulesOf(outcome.store()));
        return withCounts(all, outcome.results().values())
                .with("complete", outcome.aborted() == null && judgedAll)
                .with("aborted", outcome.aborted())
                .with("broken", each(outcome.failures(), result -> result.rule().number()))
                .with(
                        "knownFailures",
                        each(overview.knownFailures(), result -> result.rule().number()))
                .with("warnings", overview.warnings())
                .with("serverVersion", overview.serverVersion().orElse("unknown"))
                .with("stakes", overview.stakes().map(Enum::name).orElse("none"))
                .with(
                        "verifiedStakes",
                        overview.verifiedStakes().map(Enum::name).orElse("none"))
                .with(
                        "rulesNotTested",
                        overview.untestedRules().values().stream()
                                .flatMap(List::stream)
                                .toList())
                .with("eventsNotTested", each(overview.untestedEvents().keySet(), Enum::name))
                .with("store", outcome.store().about())
                .with("run", run())
                .with("declared", outcome.isPlain() ? null : declared(outcome.guarantees()))
                .with("events", outcome.isPlain() ? null : each(List.of(StoreEvent.values()), this::event))
                .with("chapters", chapters(this::rule))
                .with("shown", each(outcome.findings().shown(), JsonContent::shown));
    }

    static long count(Collection<RuleResult> results, Status status) {
        return results.stream().filter(result -> result.status() == status).count();
    }

    private static Fields withCounts(Fields fields, Collection<RuleResult> results) {
        Stream.of(Status.values()).forEach(status -> fields.with(word(status), count(results, status)));
        return fields;
    }

    Duration lease() {
        return outcome.settings().delays().shortLease(outcome.guarantees(), 1);
    }

    static String kitVersion() {
        return Versions.read(JsonContent.class, "META-INF/maven/dev.mortise/lock-tck/pom.properties")
                .orElse("unknown");
    }

    static String machine() {
        return Runtime.getRuntime().availableProcessors() + " processors, " + System.getProperty("os.name") + " "
                + System.getProperty("os.arch");
    }

    private Fields run() {
        Findings findings = outcome.findings();
        List<Fields> phases = new ArrayList<>();
        outcome.phaseTimes()
                .forEach((phase, time) ->
                        phases.add(new Fields().with("phase", phase).with("millis", time.toMillis())));
        return new Fields()
                .with("started", started.truncatedTo(ChronoUnit.SECONDS).toString())
                .with("millis", took.toMillis())
                .with("phases", phases)
                .with("scenarios", findings.playedScenarios())
                .with("generatedScenarios", findings.generatedScenarios())
                .with("schedules", findings.playedSchedules())
                .with("generatedSchedules", findings.generatedSchedules())
                .with("leaseMillis", lease().toMillis())
                .with("idleMillis", findings.idle().toMillis())
                .with("seed", outcome.settings().seed())
                .with("processes", findings.processes())
                .with("machine", machine())
                .with("java", Runtime.version().toString())
                .with("kitVersion", kitVersion());
    }

    /** The leases for which a report shows when a lock is free again. */
    Set<Duration> usualLeases() {
        Guarantees g = outcome.guarantees();
        return new TreeSet<>(
                List.of(lease(), Delays.fit(Duration.ofSeconds(10), g), Delays.fit(Duration.ofSeconds(30), g)));
    }

    private Fields declared(Guarantees g) {
        List<Object> freed = each(
                usualLeases(),
                lease -> new Fields()
                        .with("leaseMillis", lease.toMillis())
                        .with("withinMillis", g.freedWithin(lease).toMillis()));
        return new Fields()
                .with("consistency", g.consistency().name())
                .with("exclusionSurvives", each(g.exclusionSurvives(), Enum::name))
                .with("tokensSurvive", each(g.tokensSurvive(), Enum::name))
                .with("shortestLeaseMillis", g.shortestLease().toMillis())
                .with("longestLeaseMillis", g.longestLease().toMillis())
                .with("granularityMillis", g.granularity().toNanos() / 1e6)
                .with("freed", freed)
                .with("quarantines", g.quarantines())
                .with("fair", g.fair())
                .with("outlivesClient", g.outlivesClient())
                .with("marks", g.marks())
                .with("lists", g.lists());
    }

    /** How often each fault of the event was injected. */
    List<Map.Entry<Fault, Integer>> caused(StoreEvent event) {
        return outcome.findings().caused().entrySet().stream()
                .filter(fault -> fault.getKey().event() == event)
                .toList();
    }

    /** How an event was tested if none of its faults was injected. */
    String note(StoreEvent event) {
        String untested = overview.untestedEvents().get(event);
        if (untested != null) {
            return "not tested: " + untested;
        }
        return event == StoreEvent.CLIENT_CRASH
                ? "client processes: " + outcome.findings().processes()
                : "in all scenarios";
    }

    private Fields event(StoreEvent event) {
        List<Object> caused = each(
                caused(event),
                fault -> new Fields().with("fault", fault.getKey().name()).with("times", fault.getValue()));
        return new Fields()
                .with("event", event.name())
                .with(
                        "exclusionSurvives",
                        outcome.guarantees().exclusionSurvives().contains(event))
                .with("tokensSurvive", outcome.guarantees().tokensSurvive().contains(event))
                .with("caused", caused)
                .with("note", caused.isEmpty() ? note(event) : null);
    }

    List<Fields> chapters(Function<RuleResult, Object> rule) {
        List<Fields> chapters = new ArrayList<>();
        for (int i = 0; i < CHAPTERS.size(); i++) {
            String number = String.valueOf(i);
            List<RuleResult> here = outcome.results().values().stream()
                    .filter(result -> result.rule().number().startsWith(number))
                    .toList();
            if (!here.isEmpty()) {
                Fields chapter = new Fields().with("chapter", number).with("title", CHAPTERS.get(i));
                chapters.add(withCounts(chapter, here).with("rules", each(here, rule)));
            }
        }
        return chapters;
    }

    Fields rule(RuleResult result) {
        Evidence evidence = result.evidence();
        return new Fields()
                .with("rule", result.rule().number())
                .with("must", result.rule().must)
                .with("why", result.rule().intent)
                .with("verdict", word(result.status()))
                .with("tries", result.tries())
                .with("millis", result.took().toMillis())
                .with("reason", result.status() == Status.SKIPPED ? result.message() : null)
                .with("knownFailure", result.status() == Status.KNOWN ? result.message() : null)
                .with("failure", evidence == null ? null : failure(result.rule(), evidence));
    }

    private Fields failure(Rule rule, Evidence evidence) {
        long seed = outcome.settings().seed();
        Fields failure = new Fields()
                .with("seen", evidence.seen())
                .with("lookAt", rule.check)
                .with("seed", seed);
        Scenario scenario = evidence.scenario();
        Scenario foundAs = evidence.foundAs();
        if (scenario != null && foundAs != null) {
            failure.with("origin", scenario.origin())
                    .with("scenario", scenario.text())
                    .with("foundAs", foundAs.steps().size() > scenario.steps().size() ? foundAs.text() : null);
        }
        String option = scenario == null || scenario.steps().isEmpty() ? "seed=" + seed : "replay=" + scenario.text();
        Duration lease = evidence.lease();
        History history = evidence.history();
        return failure.with("replay", replay.replace("{}", option))
                .with("leaseMillis", lease == null ? null : lease.toMillis())
                .with("history", history == null ? null : calls(history));
    }

    private static List<Object> calls(History history) {
        List<Event> events = history.events();
        return each(events, e -> {
            long start = events.get(0).invoked();
            boolean granted = e.token() > 0 && e.leaseNanos() > 0 && e.outcome() == Event.Outcome.DONE;
            return new Fields()
                    .with("op", word(e.op()))
                    .with("client", e.client() < 0 ? null : e.client())
                    .with("attempt", e.attempt() < 0 ? null : e.attempt())
                    .with("after", e.other() < 0 ? null : e.other())
                    .with("name", e.name())
                    .with("outcome", word(e.outcome()))
                    .with("calledMillis", (e.invoked() - start) / 1e6)
                    .with("answeredMillis", e.returned() == Long.MAX_VALUE ? null : (e.returned() - start) / 1e6)
                    .with("token", e.token() > 0 && e.token() != Event.NO_TOKEN ? e.token() : null)
                    .with("sinceMillis", granted ? (e.since() - start) / 1e6 : null)
                    .with("leaseMillis", granted ? e.leaseNanos() / 1e6 : null);
        });
    }

    private static Fields shown(Shown harm) {
        return new Fields()
                .with("fault", harm.faultName())
                .with("event", harm.event().name())
                .with("what", harm.what())
                .with("exclusionBroken", harm.exclusion())
                .with("tokensBroken", harm.tokens())
                .with("history", calls(harm.history()));
    }
}
