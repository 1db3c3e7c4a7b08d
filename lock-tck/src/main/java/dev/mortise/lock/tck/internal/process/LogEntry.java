package dev.mortise.lock.tck.internal.process;

import java.util.HashMap;
import java.util.Iterator;
import java.util.List;
import java.util.Map;

/**
 * One line that a {@link ClientProcess} writes, and {@link ClientLog} reads.
 *
 * @param at a reading of {@link System#nanoTime}
 */
record LogEntry(Kind kind, int attempt, long at, Map<Field, String> fields) {
    /** Each call has an entry before it, and one for its outcome. */
    enum Kind {
        ACQUIRE,
        ACQUIRE_DONE,
        ACQUIRE_REFUSED,
        ACQUIRE_UNKNOWN,
        ADOPT,
        ADOPT_DONE,
        ADOPT_REFUSED,
        ADOPT_UNKNOWN,
        RELEASE,
        RELEASE_DONE,
        RELEASE_REFUSED,
        RELEASE_UNKNOWN,
        DETACH,
        DETACH_DONE,
        DETACH_UNKNOWN,
        READ,
        READ_DONE,
        READ_REFUSED,
        READ_UNKNOWN,
        WRITE,
        WRITE_DONE,
        WRITE_REFUSED,
        WRITE_UNKNOWN,
        UNEXPECTED_EXCEPTION,
        // The sampler's findings.
        RENEWED,
        RENEWAL_UNKNOWN,
        LOST_EARLY,
        LOST_AT_DEADLINE,
        HELD_AFTER_DEADLINE,
        HELD_AFTER_LOSS
    }

    enum Field {
        NAME,
        ERROR,
        TOKEN,
        DEADLINE,
        PREVIOUS_SAMPLE,
        EXCESS_NANOS,
        FORMER_ATTEMPT,
        PREVIOUS_VALUE,
        VALUE
    }

    LogEntry(Kind kind, int attempt, long at) {
        this(kind, attempt, at, Map.of());
    }

    static LogEntry now(Kind kind, int attempt) {
        return new LogEntry(kind, attempt, System.nanoTime());
    }

    /** The value's text must have no white space. */
    LogEntry with(Field field, Object value) {
        Map<Field, String> more = new HashMap<>(fields);
        more.put(field, value.toString());
        return new LogEntry(kind, attempt, at, more);
    }

    LogEntry withError(Throwable error) {
        return with(Field.ERROR, error.toString().replaceAll("\\s", "_"));
    }

    String error() {
        return text(Field.ERROR).replace('_', ' ');
    }

    String text(Field field) {
        return fields.getOrDefault(field, "");
    }

    long number(Field field) {
        return Long.parseLong(text(field));
    }

    String toLine() {
        StringBuilder line = new StringBuilder(kind + " " + attempt + " " + at);
        fields.forEach(
                (field, value) -> line.append(' ').append(field).append(' ').append(value));
        return line.append('\n').toString();
    }

    static LogEntry parse(String line) {
        Iterator<String> words = List.of(line.split(" ", -1)).iterator();
        LogEntry entry =
                new LogEntry(Kind.valueOf(words.next()), Integer.parseInt(words.next()), Long.parseLong(words.next()));
        while (words.hasNext()) {
            entry = entry.with(Field.valueOf(words.next()), words.next());
        }
        return entry;
    }
}
