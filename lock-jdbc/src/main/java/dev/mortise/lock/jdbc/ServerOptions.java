package dev.mortise.lock.jdbc;

import dev.mortise.lock.spi.Option;
import dev.mortise.lock.spi.StoreUri;
import java.util.List;

/** The options that the databases with a server share. */
final class ServerOptions {
    static final Option<String> STRATEGY = Option.choice(
            "strategy",
            Dialect.ADVISORY,
            List.of(Dialect.ADVISORY, Dialect.TABLE),
            "How a lock is kept: advisory, a row with the server's own lock as a queue in front of it; or table, a row alone.");

    static final Option<Integer> SESSIONS = Option.number(
            "sessions",
            6,
            1,
            10_000,
            "With strategy=advisory: how many locks and waits use the server's queue, on a session each. Further ones"
                    + " use the row alone, over up to " + AdvisoryBackend.ROW_SESSIONS + " more sessions.");

    static final Option<String> USER = Option.text("user", "", "The user at the server.");
    static final Option<String> PASSWORD = Option.secret("password", "Its password.");

    private ServerOptions() {}

    /** Checks the scheme and the options, and returns whether the strategy is advisory. */
    static boolean isAdvisory(StoreUri uri, String scheme) {
        if (!uri.scheme().equals(scheme)) {
            throw new IllegalArgumentException("scheme " + uri.scheme() + " is not served; " + scheme + " is");
        }
        boolean advisory = uri.get(STRATEGY).equals(Dialect.ADVISORY);
        if (!advisory && uri.options().containsKey(SESSIONS.name())) {
            throw new IllegalArgumentException("option sessions means nothing to strategy=table: leave it out");
        }
        return advisory;
    }
}
