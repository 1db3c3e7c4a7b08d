package dev.mortise.lock.redis.internal.connection;

import dev.mortise.lock.internal.call.Effect;
import dev.mortise.lock.internal.call.StoreFailure;
import dev.mortise.lock.spi.Claim;
import java.nio.charset.StandardCharsets;
import java.util.List;

/** Decodes the replies of the Lua scripts. */
public final class Replies {
    private Replies() {}

    public static long token(Object response, String tried) throws StoreFailure {
        if (response instanceof byte[] text) {
            return Long.parseLong(text(text));
        }
        String what = response instanceof List<?> list && !list.isEmpty() ? text(list.get(0)) : "";
        throw switch (what) {
            case "released" -> StoreFailure.alreadyReleased();
            case "format" -> otherFormat(text(((List<?>) response).get(1)));
            default ->
                new StoreFailure(
                        "invalid response to " + tried,
                        "check that the address is that of a Redis server",
                        Effect.POSSIBLE);
        };
    }

    public static StoreFailure otherFormat(String value) {
        String shown = Claim.printable(value.length() > 20 ? value.substring(0, 20) + "..." : value);
        return new StoreFailure(
                "the data stored for this name is not in format 1, the only format this client supports: " + shown,
                "use the same version of Mortise in all clients of this store, or choose another prefix",
                Effect.NONE);
    }

    public static String text(Object bytes) {
        return bytes instanceof byte[] b ? new String(b, StandardCharsets.UTF_8) : String.valueOf(bytes);
    }
}
