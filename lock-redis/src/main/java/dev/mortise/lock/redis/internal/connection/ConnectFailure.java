package dev.mortise.lock.redis.internal.connection;

import dev.mortise.lock.internal.call.Effect;
import dev.mortise.lock.internal.call.StoreFailure;
import org.jspecify.annotations.Nullable;
import redis.clients.jedis.exceptions.JedisConnectionException;

/** Carries a diagnosed connection failure through Jedis, whose callbacks may throw only unchecked exceptions. */
final class ConnectFailure extends JedisConnectionException {
    private static final long serialVersionUID = 1;

    private final StoreFailure diagnosis;

    /** A temporary failure. */
    ConnectFailure(String what, String advice, @Nullable Throwable cause) {
        this(StoreFailure.temporary(what, advice, Effect.NONE, cause));
    }

    ConnectFailure(StoreFailure diagnosis) {
        super(diagnosis.getMessage(), diagnosis.getCause());
        this.diagnosis = diagnosis;
    }

    StoreFailure diagnosis() {
        return diagnosis;
    }
}
