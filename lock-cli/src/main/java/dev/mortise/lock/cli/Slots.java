package dev.mortise.lock.cli;

import java.time.DateTimeException;
import java.time.Instant;
import java.time.LocalDate;
import java.time.LocalTime;
import java.time.ZoneOffset;
import java.util.Locale;
import java.util.Objects;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Reads the value of {@code --slot}, as {@code date} and schedulers print it. */
final class Slots {
    private static final Pattern EPOCH = Pattern.compile("@(\\d{1,11})|(\\d{10})");
    private static final Pattern DATE_TIME = Pattern.compile(
            "(\\d{4})-?(\\d\\d)-?(\\d\\d)"
                    + "(?:[T ](\\d\\d)(?::?(\\d\\d)(?::?(\\d\\d)(?:[.,](\\d{1,9}))?)?)?)? ?(?:Z|UTC|GMT|([+-]\\d\\d(?::?\\d\\d)?))?");

    private Slots() {}

    /** A time without an offset is UTC, so that the same text is the same slot on every host. */
    static Instant parse(String text) throws Failure {
        String slot = text.strip().toUpperCase(Locale.ROOT);
        if (EPOCH.matcher(slot).matches()) {
            return Instant.ofEpochSecond(Long.parseLong(slot.replace("@", "")));
        }
        Matcher time = DATE_TIME.matcher(slot);
        if (!time.matches()) {
            throw invalid();
        }
        try {
            int nanos = Integer.parseInt((Objects.toString(time.group(7), "") + "000000000").substring(0, 9));
            return LocalDate.of(number(time, 1), number(time, 2), number(time, 3))
                    .atTime(LocalTime.of(number(time, 4), number(time, 5), number(time, 6), nanos))
                    .toInstant(ZoneOffset.of(Objects.toString(time.group(8), "Z")));
        } catch (DateTimeException e) {
            throw invalid();
        }
    }

    private static int number(Matcher matcher, int group) {
        return Integer.parseInt(Objects.toString(matcher.group(group), "0"));
    }

    private static Failure invalid() {
        return new Failure(
                Failure.USAGE,
                "--slot must be a date or a time, such as 2026-03-01, 2026-03-01T02:00Z or @1772330400 (epoch seconds)");
    }
}
