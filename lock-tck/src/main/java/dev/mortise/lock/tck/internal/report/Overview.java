package dev.mortise.lock.tck.internal.report;

import dev.mortise.lock.Stakes;
import dev.mortise.lock.spi.Guarantees;
import dev.mortise.lock.spi.StoreEvent;
import dev.mortise.lock.tck.internal.model.Rule;
import dev.mortise.lock.tck.internal.rules.RuleResult;
import dev.mortise.lock.tck.internal.scenario.Step;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.EnumMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;

/**
 * The summary of a run for an operator, shown in the HTML page, in the JSON and on the terminal.
 *
 * @param stakes the highest stakes that the declared consistency serves; empty if a rule is broken
 * @param untestedRules rule numbers by reason
 * @param untestedEvents the reason, for each event that the run did not cause
 */
record Overview(
        List<String> warnings,
        Optional<String> serverVersion,
        Optional<Stakes> stakes,
        Guarantees declared,
        List<RuleResult> knownFailures,
        Map<String, List<String>> untestedRules,
        Map<StoreEvent, String> untestedEvents) {

    static Overview of(RunRecord outcome) {
        Guarantees declared = outcome.guarantees();
        boolean broken =
                outcome.results().values().stream().anyMatch(result -> result.status() == RuleResult.Status.FAILED);
        Optional<Stakes> stakes = Stream.of(Stakes.values())
                .filter(each -> !broken && declared.consistency().compareTo(each.least()) >= 0)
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
        return new Overview(
                outcome.deployment().warnings(), version, stakes, declared, known, untestedRules(outcome), events);
    }

    private static Map<String, List<String>> untestedRules(RunRecord outcome) {
        Map<String, List<String>> rules = new LinkedHashMap<>();
        for (Rule rule : Rule.values()) {
            RuleResult result = outcome.results().get(rule);
            if (result == null ? rule.scope != Rule.Scope.CLIENT : result.status() == RuleResult.Status.SKIPPED) {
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
        knownFailures.forEach(known ->
                lines.add(new Line("known failure", "rule " + known.rule().number() + ": " + known.message())));
        lines.add(new Line(
                "server version", serverVersion.orElse("unknown: the backend or the server does not report it")));
        lines.add(new Line(
                "stakes",
                stakes.map(most -> "up to " + most + " (declared consistency " + declared.consistency() + ")")
                        .orElse("none, because a rule is broken")));
        notSurvived(declared.exclusionSurvives())
                .ifPresent(events -> lines.add(new Line("exclusion", "does not survive " + events)));
        notSurvived(declared.tokensSurvive())
                .ifPresent(events -> lines.add(new Line("token order", "does not survive " + events)));
        Map<String, List<String>> events = new LinkedHashMap<>();
        untestedEvents.forEach((event, reason) ->
                events.computeIfAbsent(reason, key -> new ArrayList<>()).add(name(event)));
        for (Map<String, List<String>> untested : List.of(untestedRules, events)) {
            untested.forEach((reason, items) ->
                    lines.add(new Line("not tested", String.join(", ", items) + " (" + reason + ")")));
        }
        return lines;
    }

    private static Optional<String> notSurvived(Set<StoreEvent> survived) {
        return Stream.of(StoreEvent.values())
                .filter(event -> !survived.contains(event))
                .map(Overview::name)
                .reduce((a, b) -> a + ", " + b);
    }

    private static String name(StoreEvent event) {
        return Step.word(event).replace('-', ' ');
    }
}
