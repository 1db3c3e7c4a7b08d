package dev.mortise.lock.tck.internal.model;

import java.time.Duration;
import java.util.Locale;

/** Formats durations for messages and reports. */
public final class Durations {
    private Durations() {}

    /** Returns the duration in a unit that suits its size, such as "300 ms" or "2 min 5 s". */
    public static String text(Duration duration) {
        long millis = duration.toMillis();
        if (duration.compareTo(Duration.ofMillis(10)) < 0) {
            double fine = duration.toNanos() / 1e6;
            return (fine == Math.rint(fine) ? String.valueOf((long) fine) : String.format(Locale.ROOT, "%.3f", fine))
                    + " ms";
        }
        if (millis < 1000) {
            return millis + " ms";
        }
        if (millis < 120_000) {
            return millis % 1000 == 0 ? millis / 1000 + " s" : String.format(Locale.ROOT, "%.1f s", millis / 1e3);
        }
        if (millis < 7_200_000) {
            return duration.toMinutes() + " min"
                    + (duration.toSecondsPart() == 0 ? "" : " " + duration.toSecondsPart() + " s");
        }
        return duration.toHours() < 48 ? duration.toHours() + " h" : duration.toDays() + " days";
    }
}
