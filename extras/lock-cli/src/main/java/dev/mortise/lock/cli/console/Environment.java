package dev.mortise.lock.cli.console;

import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/** Reads environment variables. */
public final class Environment {
    private static final Pattern QUOTED = Pattern.compile("\"([^\"]*)\"|'([^']*)'");
    private static final Pattern WORD = Pattern.compile("(?:" + QUOTED + "|[^\\s\"']++)++");

    private Environment() {}

    /** Returns null if the variable is unset or empty. */
    public static @Nullable String variable(String name) throws Failure {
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

    /** Undoes the launcher's change of {@code LC_ALL}. */
    public static void restoreLocale(Map<String, String> environment) {
        // The launcher passes = and the user's value, or nothing if the variable was unset.
        String before = System.getProperty("mortise.LC_ALL");
        if (before != null) {
            environment.compute("LC_ALL", (name, ours) -> before.isEmpty() ? null : before.substring(1));
        }
    }

    /**
     * Sets the system properties in the JVM's variables, which the launcher has renamed. They may configure a store's
     * client, such as its trust store. The other options are for the command.
     */
    public static void applyProperties() {
        for (String variable : List.of("JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "_JAVA_OPTIONS")) {
            WORD.matcher(System.getenv().getOrDefault("MORTISE_SAVED_" + variable, ""))
                    .results()
                    .map(word -> QUOTED.matcher(word.group()).replaceAll("$1$2"))
                    // The command's log manager is not on this class path.
                    .filter(word -> word.matches("(?s)-D[^=].*") && !word.startsWith("-Djava.util.logging.manager"))
                    .map(word -> word.substring(2).split("=", 2))
                    .forEach(pair -> System.setProperty(pair[0], pair.length == 2 ? pair[1] : ""));
        }
    }
}
