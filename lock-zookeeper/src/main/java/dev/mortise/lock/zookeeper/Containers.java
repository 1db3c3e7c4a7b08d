package dev.mortise.lock.zookeeper;

import dev.mortise.lock.internal.Deadline;
import dev.mortise.lock.zookeeper.internal.connection.Session;
import dev.mortise.lock.zookeeper.internal.connection.Session.Reply;
import java.lang.System.Logger;
import java.lang.System.Logger.Level;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.zookeeper.KeeperException.Code;

/**
 * Removes the containers that this client has stopped using, because the servers remove only 10,000 a minute. A server
 * refuses to delete a container with a claim in it, and that claim's client tries in its turn. Thread-safe, and never
 * waits for a response.
 */
final class Containers {
    private static final Logger LOG = System.getLogger("dev.mortise.lock.zookeeper");

    /** How long an unused container stays, so that a busy name does not need a new one for each claim. */
    static final Duration LINGER = Duration.ofMillis(500);

    /** A refusal may not last: it also follows the rotation of a password. */
    private static final Duration PAUSE_AFTER_REFUSAL = Duration.ofMinutes(1);

    private final Map<String, Long> lastUse = new ConcurrentHashMap<>();
    private final AtomicBoolean warned = new AtomicBoolean();
    private volatile Deadline pause = Deadline.after(0);
    private final Settings settings;

    Containers(Settings settings) {
        this.settings = settings;
    }

    /** Postpones the container's removal. Returns whether it was in use already, and so probably exists. */
    boolean use(String container) {
        return lastUse.put(container, settings.context().nanoTime()) != null;
    }

    void removeUnused(Session session, long now) {
        lastUse.forEach((container, used) -> {
            if (now - used > settings.linger()) {
                remove(session, container, used);
            }
        });
    }

    /** For the client's last session, before it closes. */
    void removeAll(Session session) {
        Map.copyOf(lastUse).forEach((container, used) -> remove(session, container, used));
    }

    private void remove(Session session, String container, long used) {
        if (lastUse.remove(container, used) && pause.isOver()) {
            Object unused = session.delete(container).thenAccept(reply -> answered(container, reply));
        }
    }

    private void answered(String container, Reply reply) {
        if (!reply.isResponse()) {
            use(container);
        } else if (reply.is(Code.NOAUTH)) {
            pause = Deadline.after(PAUSE_AFTER_REFUSAL);
            if (warned.compareAndSet(false, true)) {
                LOG.log(
                        Level.WARNING,
                        settings.store() + ": cannot delete the empty containers of released locks (NOAUTH), and the"
                                + " servers remove only 10,000 a minute by default; grant the user the permission d on "
                                + settings.paths().root());
            }
        }
    }
}
