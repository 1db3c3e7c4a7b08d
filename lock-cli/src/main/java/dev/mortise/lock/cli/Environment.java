package dev.mortise.lock.cli;

import org.jspecify.annotations.Nullable;

/** Reads environment variables. */
final class Environment {
    private Environment() {}

    /** Null if the variable is unset or empty. */
    static @Nullable String variable(String name) throws Failure {
        String value = System.getenv(name);
        if (value == null || value.isEmpty()) {
            return null;
        }
        if (value.indexOf('\ufffd') >= 0) {
            // The JVM has put it for what does not fit the locale: it would be another store, or another password.
            throw new Failure(
                    Failure.USAGE,
                    name + " cannot be read in this locale; set LC_ALL to a UTF-8 locale, such as C.UTF-8");
        }
        return value;
    }
}
