package dev.mortise.lock;

import java.util.Locale;

/** The levels of {@code CONTRIBUTING.md}. Each contains those before it. A Maven profile selects one. */
public enum TestLevel {
    FIRST,
    FAULTS,
    THOROUGH;

    /** Whether this run includes the level. Outside Maven, a test has the cases of {@link #FAULTS}. */
    public boolean isIncluded() {
        return compareTo(valueOf(System.getProperty("mortise.level", "faults").toUpperCase(Locale.ROOT))) <= 0;
    }
}
