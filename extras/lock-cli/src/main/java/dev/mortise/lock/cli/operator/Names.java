package dev.mortise.lock.cli.operator;

import dev.mortise.lock.cli.console.Failure;
import dev.mortise.lock.cli.console.Text;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Writes lock names as words for any shell, and reads them back. An argument is always a literal name, so a name that
 * quotes cannot express becomes the value of an option.
 */
public final class Names {
    public static final String ESCAPED = "--escaped";

    private static final Pattern BARE = Pattern.compile("[\\p{L}\\p{N}_@%+:,./][\\p{L}\\p{N}_@%+:,./=#-]*");
    private static final Pattern ESCAPE =
            Pattern.compile("\\\\(\\\\|u\\p{XDigit}{4}|U00(?:0\\p{XDigit}|10)\\p{XDigit}{4})?");

    private Names() {}

    /** Returns the word that selects this name in {@code status}, {@code break} and {@code mark}. */
    static String word(String name) {
        boolean dash = name.startsWith("-");
        if (!dash && Text.escaped(name).equals(name)) {
            return BARE.matcher(name).matches() ? name : inQuotes(name);
        }
        String escaped = Text.escaped(name.replace("\\", "\\\\"));
        // The parser would take a value such as -s for an option.
        return ESCAPED + "=" + inQuotes(dash ? "\\u002d" + escaped.substring(1) : escaped);
    }

    private static String inQuotes(String text) {
        return "'" + text.replace("'", "'\\''") + "'";
    }

    /** Reads the value of {@link #ESCAPED}. */
    static String unescape(String text) throws Failure {
        StringBuilder name = new StringBuilder();
        Matcher escape = ESCAPE.matcher(text);
        while (escape.find()) {
            String code = escape.group(1);
            if (code == null) {
                throw new Failure(
                        Failure.USAGE,
                        ESCAPED + " has a backslash that does not start \\\\, \\uXXXX or \\UXXXXXXXX;"
                                + " copy the name from mortise list, with its quotes");
            }
            escape.appendReplacement(name, "");
            name.appendCodePoint(code.equals("\\") ? '\\' : Integer.parseInt(code.substring(1), 16));
        }
        return escape.appendTail(name).toString();
    }
}
