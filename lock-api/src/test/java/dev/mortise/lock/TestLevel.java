package dev.mortise.lock;

import java.util.Locale;

/** The levels of {@code CONTRIBUTING.md}. Each contains those before it. A Maven profile selects one. */
public enum TestLevel {
    FIRST,
    CI,
    FAULTS,
    MODULE,
    THOROUGH;

    /** Whether this run includes the level. Outside Maven, a test runs as at the module level. */
    public boolean isIncluded() {
        return compareTo(valueOf(System.getProperty("mortise.level", "module").toUpperCase(Locale.ROOT))) <= 0;
    }
}
