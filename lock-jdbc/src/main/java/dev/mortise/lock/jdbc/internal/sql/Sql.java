package dev.mortise.lock.jdbc.internal.sql;

import java.util.HashMap;
import java.util.Map;
import java.util.Objects;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Makes statements from templates, in which a word in braces stands for a table or a shared expression. A statement is
 * sent as one line. Immutable.
 *
 * <p>Each dialect defines {@code {now}}, its clock in whole milliseconds. An expiry adds 1 to it, because it is rounded down.
 */
public record Sql(Map<String, String> words) {
    private static final Pattern WORD = Pattern.compile("\\{(\\w+)}");

    /** Defines {@code {table}}, {@code {format}}, and {@code {knownRow}}, the {@link StoredLayout#isLockRow} of row {@code l}. */
    public static Sql on(String table) {
        return new Sql(
                Map.of("table", table, "format", "" + StoredLayout.FORMAT, "knownRow", StoredLayout.isLockRow("l.")));
    }

    /** Defines a word, whose value is inserted as it is. */
    public Sql with(String word, String value) {
        Map<String, String> more = new HashMap<>(words);
        more.put(word, value);
        return new Sql(more);
    }

    public String fill(String template) {
        return WORD.matcher(plain(template))
                .replaceAll(word ->
                        Matcher.quoteReplacement(Objects.requireNonNull(words.get(word.group(1)), word.group())));
    }

    /** Joins the lines of a statement. */
    public static String plain(String lines) {
        if (lines.contains("--")) {
            throw new IllegalArgumentException("a comment would hide the rest of this statement: " + lines);
        }
        return lines.replaceAll("\\n *", " ").replace("( ", "(").replace(" )", ")");
    }
}
