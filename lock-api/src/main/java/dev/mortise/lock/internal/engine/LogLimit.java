package dev.mortise.lock.internal.engine;

import dev.mortise.lock.internal.Nanos;
import java.lang.System.Logger;
import java.lang.System.Logger.Level;
import java.util.concurrent.TimeUnit;

/**
 * Lets the first messages of one kind through in each 10 s, and then logs the number of the others. Guarded by the
 * engine's mutex; that number is logged on another thread, because the logger may block.
 */
final class LogLimit {
    private static final long WINDOW_NANOS = TimeUnit.SECONDS.toNanos(10);

    private final EngineContext context;
    private final Logger log;
    private final Level level;
    private final int mostPerWindow;
    private final String what;
    private long windowEnd;
    private int logged;
    private long omitted;
    private String lastOmitted = "";

    /** @param what continues "12 more " in the summary */
    LogLimit(EngineContext context, Logger log, Level level, int mostPerWindow, String what) {
        this.context = context;
        this.log = log;
        this.level = level;
        this.mostPerWindow = mostPerWindow;
        this.what = what;
    }

    /** Logs the message on another thread, or counts it. */
    void add(String message) {
        if (admits(message)) {
            log(message);
        }
    }

    /** Returns whether the caller should log the message. If not, it is counted. */
    boolean admits(String message) {
        assert context.holdsMutex();
        if (logged == 0 || Nanos.reached(context.now(), windowEnd)) {
            windowEnd = context.now() + WINDOW_NANOS;
            logged = 0;
        }
        if (logged < mostPerWindow) {
            logged++;
            return true;
        }
        lastOmitted = message;
        if (omitted++ == 0 && context.isOpen()) {
            context.alarms().at(windowEnd, this::flush);
        }
        return false;
    }

    /** Logs the number of omitted messages now. */
    void flush() {
        if (omitted > 0) {
            log(omitted + " more " + what + "; the last message: " + lastOmitted);
            omitted = 0;
        }
    }

    private void log(String message) {
        context.workers().waiting().execute(() -> log.log(level, message));
    }
}
