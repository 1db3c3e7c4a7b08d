package dev.mortise.lock.cli;

import java.util.Map;
import org.jspecify.annotations.Nullable;

/** Reads environment variables. */
final class Environment {
    private Environment() {}

    /** Returns null if the variable is unset or empty. */
    static @Nullable String variable(String name) throws Failure {
        String value = System.getenv(name);
        if (value == null || value.isEmpty()) {
            return null;
        }
        if (value.indexOf('\ufffd') >= 0) {
            // The JVM substituted this character for undecodable bytes, so the value is not the one that the user set.
            throw new Failure(
                    Failure.USAGE,
                    name + " cannot be read in this locale; set LC_ALL to a UTF-8 locale, such as C.UTF-8");
        }
        return value;
    }

    /**
     * Undoes the launcher's change of {@code LC_ALL}. The launcher passes {@code =} and the user's value, or nothing if
     * the variable was unset.
     */
    static void restoreLocale(Map<String, String> environment) {
        String before = System.getProperty("mortise.LC_ALL");
        if (before != null) {
            environment.compute("LC_ALL", (name, ours) -> before.isEmpty() ? null : before.substring(1));
        }
    }
}
