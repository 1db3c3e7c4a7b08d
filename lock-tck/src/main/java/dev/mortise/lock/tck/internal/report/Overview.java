package dev.mortise.lock.tck.internal.report;

import dev.mortise.lock.Stakes;
import dev.mortise.lock.spi.Guarantees;
import dev.mortise.lock.spi.StoreEvent;
import dev.mortise.lock.tck.internal.model.Rule;
import dev.mortise.lock.tck.internal.run.RuleResult;
import dev.mortise.lock.tck.internal.scenario.Step;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.EnumMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The summary of a run for an operator, shown in the HTML page, in the JSON and on the terminal.
 *
 * @param stakes the highest stakes that the declared consistency serves; empty if the run failed
 * @param verifiedStakes the highest stakes whose required events this run injected and checked
 * @param untestedRules rule numbers by reason
 * @param untestedEvents the reason, for each event that the run did not cause
 */
record Overview(
        List<String> warnings,
        Optional<String> serverVersion,
        Optional<Stakes> stakes,
        Optional<Stakes> verifiedStakes,
        RunRecord outcome,
        List<RuleResult> knownFailures,
        Map<String, List<String>> untestedRules,
        Map<StoreEvent, String> untestedEvents) {

    private static final String BROKEN = "does not survive";
    private static final String UNDECLARED = "is not declared to survive";

    static Overview of(RunRecord outcome) {
        Guarantees declared = outcome.guarantees();
        boolean servesNone = outcome.failed() || outcome.isPlain();
        Optional<Stakes> stakes = Stream.of(Stakes.values())
                .filter(each -> !servesNone && declared.consistency().compareTo(each.least()) >= 0)
                .max(Comparator.naturalOrder());
        Map<StoreEvent, String> events = new EnumMap<>(StoreEvent.class);
        for (StoreEvent event : StoreEvent.values()) {
            whyUntested(outcome, event).ifPresent(reason -> events.put(event, reason));
        }
        Optional<String> version = outcome.deployment()
                .version()
                .or(() -> Optional.ofNullable(outcome.store().about().get("version")));
        List<RuleResult> known = outcome.results().values().stream()
                .filter(result -> result.status() == RuleResult.Status.KNOWN)
                .toList();
        Optional<Stakes> verified = stakes.filter(each -> outcome.passed(Rule.R1_1))
                .map(each -> unverifiedEvents(outcome, events).isEmpty() ? each : Stakes.LOW);
        List<String> warnings = new ArrayList<>(outcome.deployment().warnings());
        declared.contradiction().ifPresent(warnings::add);
        return new Overview(warnings, version, stakes, verified, outcome, known, untestedRules(outcome), events);
    }

    /** The events that the declared consistency requires, and that this run has not seen the backend survive. */
    private static Set<StoreEvent> unverifiedEvents(RunRecord outcome, Map<StoreEvent, String> untested) {
        Guarantees declared = outcome.guarantees();
        Set<StoreEvent> events = declared.consistency().requiredEvents();
        if (declared.contradiction().isEmpty() && outcome.passed(Rule.R6_2) && outcome.passed(Rule.R6_3)) {
            events.retainAll(untested.keySet());
        }
        return events;
    }

    private static Map<String, List<String>> untestedRules(RunRecord outcome) {
        Map<String, List<String>> rules = new LinkedHashMap<>();
        for (Rule rule : RunRecord.rulesOf(outcome.store())) {
            RuleResult result = outcome.results().get(rule);
            if (result == null || result.status() == RuleResult.Status.SKIPPED) {
                rules.computeIfAbsent(
                                result == null ? "not part of this run" : result.message(), reason -> new ArrayList<>())
                        .add(rule.number());
            }
        }
        return rules;
    }

    private static Optional<String> whyUntested(RunRecord outcome, StoreEvent event) {
        if (event == StoreEvent.RELEASE_AND_EXPIRY) {
            return outcome.findings().playedScenarios() > 0 ? Optional.empty() : Optional.of("no scenario was run");
        }
        if (event == StoreEvent.CLIENT_CRASH) {
            return outcome.findings().killedClients() > 0
                    ? Optional.empty()
                    : Optional.of("no client process was killed");
        }
        if (outcome.findings().caused().keySet().stream().anyMatch(fault -> fault.event() == event)) {
            return Optional.empty();
        }
        return Optional.of(outcome.store()
                .faults()
                .map(faults -> faults.impossible().get(event))
                .orElse(
                        outcome.settings().alone()
                                ? "this run injected no such fault"
                                : "faults are not injected into a shared store"));
    }

    /** One labelled statement. */
    record Line(String label, String text) {}

    /** Everything except the warnings, in reading order. */
    List<Line> lines() {
        List<Line> lines = new ArrayList<>();
        if (outcome.aborted() != null) {
            lines.add(new Line("aborted by", outcome.aborted()));
        }
        knownFailures.forEach(known ->
                lines.add(new Line("known failure", "rule " + known.rule().number() + ": " + known.message())));
        if (outcome.isPlain()) {
            outcome.findings().shown().forEach(shown -> lines.add(new Line("limit", shown.what())));
        } else {
            lines.add(new Line(
                    "server version", serverVersion.orElse("unknown: the backend or the server does not report it")));
            lines.add(new Line("stakes", describeStakes()));
            addWeaknesses(lines, "exclusion", true);
            addWeaknesses(lines, "token order", false);
            outcome.blindSpots().forEach(text -> lines.add(new Line("limit", text)));
        }
        Map<String, List<String>> events = new LinkedHashMap<>();
        untestedEvents.forEach((event, reason) ->
                events.computeIfAbsent(reason, key -> new ArrayList<>()).add(name(event)));
        for (Map<String, List<String>> untested : List.of(untestedRules, events)) {
            untested.forEach((reason, items) ->
                    lines.add(new Line("not tested", String.join(", ", items) + " (" + reason + ")")));
        }
        return lines;
    }

    private String describeStakes() {
        if (stakes.isEmpty()) {
            return "none, because " + (outcome.aborted() == null ? "a rule is broken" : "the run was aborted");
        }
        String level =
                stakes.get() + " (declared consistency " + outcome.guarantees().consistency() + ")";
        if (stakes.equals(verifiedStakes)) {
            return "up to " + level;
        }
        return level + " is not verified, because this run has not shown "
                + (verifiedStakes.isEmpty()
                        ? "that rule 1.1 holds"
                        : "that locks survive " + names(unverifiedEvents(outcome, untestedEvents).stream()));
    }

    private void addWeaknesses(List<Line> lines, String label, boolean exclusion) {
        for (String status : List.of(BROKEN, UNDECLARED)) {
            String events = names(Stream.of(StoreEvent.values())
                    .filter(event -> status(event, exclusion).equals(status)));
            if (!events.isEmpty()) {
                lines.add(new Line(label, status + " " + events));
            }
        }
    }

    /** What the run knows about exclusion, or else about token order, during the event. */
    String status(StoreEvent event, boolean exclusion) {
        Guarantees declared = outcome.guarantees();
        if ((exclusion ? declared.exclusionSurvives() : declared.tokensSurvive()).contains(event)) {
            return untestedEvents.containsKey(event) || outcome.failed() ? "declared, not verified" : "survives";
        }
        boolean observed = outcome.findings().shown().stream()
                .anyMatch(shown -> shown.event() == event && (exclusion ? shown.exclusion() : shown.tokens()));
        return observed ? BROKEN : UNDECLARED;
    }

    private static String names(Stream<StoreEvent> events) {
        return events.map(Overview::name).collect(Collectors.joining(", "));
    }

    private static String name(StoreEvent event) {
        return Step.word(event).replace('-', ' ');
    }
}
