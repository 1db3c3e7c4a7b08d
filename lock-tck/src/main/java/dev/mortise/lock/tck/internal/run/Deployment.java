package dev.mortise.lock.tck.internal.run;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.spi.LockBackend;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Optional;
import java.util.ServiceLoader;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Supplier;
import java.util.logging.Handler;
import java.util.logging.Level;
import java.util.logging.LogRecord;
import java.util.logging.Logger;
import java.util.logging.SimpleFormatter;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * What a backend reveals about the servers under test: their version, and the warnings that it logs, once each.
 * Thread-safe.
 *
 * <p>Warnings come from {@code java.util.logging}, where {@link System.Logger} writes by default.
 */
public final class Deployment {
    /** The trailing dot excludes the engine's own logger, which reports on leases and not on the deployment. */
    private static final Pattern BACKEND_LOGGERS = Pattern.compile("dev\\.mortise\\.lock\\.(?!leases|election).*");

    private static final int MAX_WARNINGS = 100;

    private final Set<String> warnings = new LinkedHashSet<>();
    private final Handler handler = new WarningHandler();
    private volatile @Nullable Thread connecting;
    private volatile String version = "";

    /** Opens the first client, and collects warnings from then until {@link #stopCollecting}. */
    LockBackend inspect(Supplier<LockBackend> connect) {
        if (ServiceLoader.load(System.LoggerFinder.class).stream().findAny().isPresent()
                || !Logger.getLogger(Deployment.class.getName()).isLoggable(Level.WARNING)) {
            add(
                    "the backend's warnings may be missing here, because this JVM redirects or disables System.Logger; check its log");
        }
        Logger.getLogger("").addHandler(handler);
        connecting = Thread.currentThread();
        try {
            LockBackend client = connect.get();
            readVersion(client);
            return client;
        } catch (RuntimeException e) {
            stopCollecting();
            throw e;
        } finally {
            connecting = null;
        }
    }

    private void readVersion(LockBackend client) {
        try {
            version = String.join(", ", new TreeSet<>(client.serverVersions()));
        } catch (LockStoreException e) {
            add(String.valueOf(e.getMessage()));
        }
    }

    public void stopCollecting() {
        Logger.getLogger("").removeHandler(handler);
    }

    public Optional<String> version() {
        return Optional.of(version).filter(text -> !text.isEmpty());
    }

    public synchronized List<String> warnings() {
        return List.copyOf(warnings);
    }

    private synchronized void add(String warning) {
        if (!warnings.contains(warning)) {
            warnings.add(warnings.size() < MAX_WARNINGS ? warning : "further warnings are in the log only");
        }
    }

    private final class WarningHandler extends Handler {
        @Override
        public void publish(LogRecord record) {
            int level = record.getLevel().intValue();
            // Mortise's backends log at INFO when they lack permission for a check. Other backends' logger names are
            // unknown.
            boolean relevant = BACKEND_LOGGERS
                            .matcher(String.valueOf(record.getLoggerName()))
                            .matches()
                    ? level >= Level.INFO.intValue()
                    : level >= Level.WARNING.intValue()
                            && Thread.currentThread().equals(connecting);
            if (relevant) {
                add(String.valueOf(new SimpleFormatter().formatMessage(record)));
            }
        }

        @Override
        public void flush() {}

        @Override
        public void close() {}
    }
}
