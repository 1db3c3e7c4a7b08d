package dev.mortise.lock.redis;

import dev.mortise.lock.redis.internal.connection.Connections;
import dev.mortise.lock.redis.internal.connection.Replies;
import dev.mortise.lock.redis.internal.connection.Script;
import dev.mortise.lock.spi.Claim;
import java.util.List;
import java.util.OptionalLong;

/** Compares and sets marks, with one script that is never resent. */
final class Marks {
    private final Settings settings;
    private final Connections connections;
    private final Replicas replicas;

    Marks(Settings settings, Connections connections, Replicas replicas) {
        this.settings = settings;
        this.connections = connections;
        this.replicas = replicas;
    }

    OptionalLong advance(Claim by, long from, long to) {
        StoredLayout keys = settings.keys(by.name());
        List<String> arguments = List.of(by.owner(), String.valueOf(from), String.valueOf(to));
        String tried = (from < 0 ? "read" : "advance") + " the mark of " + keys;
        return connections.callUninterruptibly(settings.store(), tried, settings.slot(keys), (connection, wait) -> {
            List<?> reply = (List<?>) connection.run(wait, Script.ADVANCE, List.of(keys.mark()), arguments);
            if (reply.size() == 2) {
                throw Replies.otherFormat(Replies.text(reply.get(1)));
            }
            if (!reply.isEmpty()) {
                return OptionalLong.of(Long.parseLong(Replies.text(reply.get(0))));
            }
            replicas.requireForMark(connection, wait);
            return OptionalLong.empty();
        });
    }
}
