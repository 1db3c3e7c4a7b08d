package dev.mortise.lock.tck.internal.report;

import dev.mortise.lock.spi.Guarantees;
import dev.mortise.lock.tck.Store;
import dev.mortise.lock.tck.internal.model.Rule;
import dev.mortise.lock.tck.internal.rules.Deployment;
import dev.mortise.lock.tck.internal.rules.Findings;
import dev.mortise.lock.tck.internal.rules.RuleResult;
import dev.mortise.lock.tck.internal.rules.Settings;
import java.time.Duration;
import java.util.Map;

/** The outcome of a run: the only input of {@link Report} and {@link Overview}. */
public record RunRecord(
        Store store,
        Settings settings,
        Guarantees guarantees,
        Deployment deployment,
        Findings findings,
        Map<Rule, RuleResult> results,
        Map<String, Duration> phaseTimes) {}
