package dev.mortise.lock;

import java.util.Locale;

/** The tiers of {@code CONTRIBUTING.md}. Each contains those before it. A Maven profile selects one. */
public enum TestTier {
    FIRST,
    CI,
    FAULTS,
    MODULE,
    THOROUGH;

    /** Whether this run includes the tier. Outside Maven, a test runs as in the module tier. */
    public boolean isIncluded() {
        return compareTo(valueOf(System.getProperty("mortise.tier", "module").toUpperCase(Locale.ROOT))) <= 0;
    }
}
