package dev.mortise.lock.internal;

import java.time.Duration;

/** Durations in nanoseconds, which can be added to a ticker reading and compared by subtraction. */
public final class Nanos {
    /** About 73 years. It stands for any longer duration, so that sums do not overflow. */
    public static final long FOREVER = Long.MAX_VALUE / 4;

    private Nanos() {}

    public static long of(Duration d) {
        if (d.toSeconds() >= FOREVER / 1_000_000_000) {
            return FOREVER;
        }
        return d.isNegative() ? 0 : d.toNanos();
    }

    public static boolean reached(long now, long at) {
        return now - at >= 0;
    }

    public static long later(long a, long b) {
        return a - b >= 0 ? a : b;
    }

    public static long earlier(long a, long b) {
        return a - b <= 0 ? a : b;
    }

    /** For messages, such as "2.5 s". */
    public static String seconds(long nanos) {
        long tenths = Math.max(0, nanos) / 100_000_000;
        return tenths / 10 + "." + tenths % 10 + " s";
    }
}
