package dev.mortise.lock.cli.tck;

import dev.mortise.lock.cli.console.Logging;
import dev.mortise.lock.cli.console.Text;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.logging.Handler;
import java.util.logging.LogRecord;
import java.util.logging.Logger;
import java.util.logging.SimpleFormatter;

/**
 * Holds back console warnings during a run of the TCK, whose many clients would each log the same ones. Closing prints, once
 * each, those that the result does not show. Does nothing if the user has configured logging.
 */
final class DeferredWarnings implements AutoCloseable {
    private final Set<String> pending = new LinkedHashSet<>();
    private final List<Handler> consoles =
            Logging.isInstalled() ? List.of(Logger.getLogger("").getHandlers()) : List.of();

    DeferredWarnings() {
        consoles.forEach(console -> console.setFilter(this::defer));
    }

    private synchronized boolean defer(LogRecord record) {
        pending.add("warning: " + new SimpleFormatter().formatMessage(record));
        return false;
    }

    synchronized void shownIn(List<String> lines) {
        lines.forEach(pending::remove);
    }

    @Override
    public void close() {
        consoles.forEach(console -> console.setFilter(null));
        synchronized (this) {
            pending.forEach(Text::complain);
        }
    }
}
