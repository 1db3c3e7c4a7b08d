package dev.mortise.lock.internal;

import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Limits what a user may give, and how much of it an error repeats. */
public final class Inputs {
    /** The longest URI, option value, password or script, in characters. */
    public static final int LONGEST = 65_536;

    /** The most options or hosts of a store. */
    public static final int MOST = 500;

    private static final int LONGEST_PATH = 4096;
    private static final int LINE = 200;
    private static final int LONGEST_MESSAGE = 2000;
    private static final Pattern LONG_WORD = Pattern.compile("\\S{513,}");

    private Inputs() {}

    /** Returns the text, unless it is longer than {@link #LONGEST}. The error does not quote it. */
    public static String limited(String what, String text) {
        return limited(what, text, LONGEST);
    }

    public static String limited(String what, String text, int longest) {
        if (text.length() > longest) {
            throw new IllegalArgumentException(
                    what + " is too long: " + text.length() + " characters, and the limit is " + longest);
        }
        return text;
    }

    /** The text for a message: printable, and no longer than a line. */
    public static String shown(String text) {
        return shortened(printable(shortened(text, LINE)), LINE);
    }

    /** Shortens a message in which other code, such as a driver, may have quoted its input in full. */
    public static String brief(String message) {
        return LONG_WORD
                .matcher(shortened(message, LONGEST_MESSAGE))
                .replaceAll(word -> Matcher.quoteReplacement(shown(word.group())));
    }

    /** Replaces the middle of a text that is longer than this by three dots. */
    public static String shortened(String text, int longest) {
        int kept = (longest - 3) / 2;
        return text.length() <= longest ? text : text.substring(0, kept) + "..." + text.substring(text.length() - kept);
    }

    /** Like {@link Path#of}, but refuses a path that the JVM cannot express in its locale, and says so. */
    public static Path path(String text) {
        Path path;
        try {
            path = Path.of(limited("a path", text, LONGEST_PATH));
        } catch (InvalidPathException e) {
            throw new IllegalArgumentException("the path " + shown(text)
                    + (text.chars().allMatch(c -> c < 0x80)
                            ? " is invalid: " + e.getReason()
                            : " cannot be used in this locale; set LC_ALL to a UTF-8 locale, such as C.UTF-8"));
        }
        if (!path.isAbsolute() && isWorkingDirectoryGarbled()) {
            // The JVM would resolve the path against the garbled name, which is another directory.
            throw new IllegalArgumentException("the path " + shown(text) + " is relative to a directory whose name"
                    + " cannot be read in this locale; give an absolute path, or set LC_ALL to the name's encoding");
        }
        return path;
    }

    /** Whether the JVM replaced bytes of the working directory's name that its locale cannot decode. */
    public static boolean isWorkingDirectoryGarbled() {
        return System.getProperty("user.dir", "").indexOf('\ufffd') >= 0;
    }

    /** Escapes each character that could control a terminal or a log. */
    public static String printable(String text) {
        StringBuilder out = new StringBuilder(text.length());
        text.codePoints().forEach(c -> {
            switch (Character.getType(c)) {
                case Character.CONTROL,
                        Character.FORMAT,
                        Character.SURROGATE,
                        Character.LINE_SEPARATOR,
                        Character.PARAGRAPH_SEPARATOR,
                        Character.PRIVATE_USE,
                        Character.UNASSIGNED -> out.append(String.format("\\u%04x", c));
                default -> out.appendCodePoint(c);
            }
        });
        return out.toString();
    }
}
