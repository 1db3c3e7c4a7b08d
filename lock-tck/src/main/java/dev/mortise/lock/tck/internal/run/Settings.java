package dev.mortise.lock.tck.internal.run;

import dev.mortise.lock.tck.internal.model.Clock;
import dev.mortise.lock.tck.internal.model.Delays;
import dev.mortise.lock.tck.internal.model.Rule;
import java.time.Duration;
import java.util.Collections;
import java.util.EnumSet;
import java.util.Set;
import java.util.UUID;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The configuration of one run of the TCK.
 *
 * @param scenarios how many scenarios to generate
 * @param prefix the start of all lock names
 * @param alone whether the TCK has the store to itself, and so may inject faults and use any name
 * @param asked the rules to check
 * @param longer how long to keep generating after the planned scenarios
 * @param replay the only script to play, or null
 * @param withProcesses whether to run clients in their own processes too
 * @param tolerated the numbers of the rules whose failure is known
 */
public record Settings(
        Clock clock,
        Delays delays,
        long seed,
        int scenarios,
        String prefix,
        boolean alone,
        Set<Rule> asked,
        Duration longer,
        @Nullable String replay,
        boolean withProcesses,
        Set<String> tolerated) {
    /** The default number of generated scenarios. */
    public static final int SCENARIOS = 60;

    /** The rules whose failure can be tolerated. */
    public static final Set<String> ROUTINE = Stream.of(Rule.values())
            .filter(rule -> rule.scope == Rule.Scope.ROUTINE)
            .map(Rule::number)
            .collect(Collectors.toUnmodifiableSet());

    public Settings {
        asked = Collections.unmodifiableSet(EnumSet.copyOf(asked));
        tolerated = Set.copyOf(tolerated);
    }

    public static Settings fromSystemProperties(Set<Rule> asked) {
        return dedicated(
                Clock.MACHINE,
                Delays.DEFAULT,
                Long.getLong("mortise.tck.seed", 1),
                Integer.getInteger("mortise.tck.scenarios", SCENARIOS),
                asked);
    }

    /** Returns the settings for a store that only the TCK uses. */
    public static Settings dedicated(Clock clock, Delays delays, long seed, int scenarios, Set<Rule> asked) {
        return new Settings(
                clock,
                delays,
                seed,
                scenarios,
                "tck-" + UUID.randomUUID().toString().substring(0, 6) + "-",
                true,
                asked,
                Duration.ofMinutes(Long.getLong("mortise.tck.minutes", 0)),
                System.getProperty("mortise.tck.replay"),
                true,
                Set.of());
    }

    public Settings tolerating(Set<String> numbers) {
        if (!ROUTINE.containsAll(numbers)) {
            throw new IllegalArgumentException(
                    "toleratedFailures() may contain only rules of chapter 8, but is " + numbers);
        }
        return new Settings(
                clock, delays, seed, scenarios, prefix, alone, asked, longer, replay, withProcesses, numbers);
    }

    /** Whether the run has real time, and more than one script. */
    public boolean runsTrials() {
        return !clock.isVirtual() && replay == null;
    }

    /** Returns these settings without client processes, and with only the rules that match. */
    public Settings shortened(Predicate<Rule> kept) {
        Set<Rule> rules = EnumSet.copyOf(asked);
        rules.removeIf(kept.negate());
        return new Settings(clock, delays, seed, scenarios, prefix, alone, rules, longer, replay, false, tolerated);
    }

    /** Whether to run the load test of rule 8.6. A run of that rule alone always does. */
    public boolean withLoad() {
        return asked.size() == 1 || !Boolean.getBoolean("mortise.tck.skip-load");
    }
}
