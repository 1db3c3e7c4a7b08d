package dev.mortise.lock.tck;

import dev.mortise.lock.spi.Guarantees;
import java.time.Duration;
import java.util.Map;

/** The outcome of a run: the only input of {@link Report} and {@link Overview}. */
record RunRecord(
        Store store,
        Settings settings,
        Guarantees guarantees,
        Deployment deployment,
        Findings findings,
        Map<Rule, RuleResult> results,
        Map<String, Duration> phaseTimes) {}
