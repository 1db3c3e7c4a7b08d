package dev.mortise.lock.jdbc.internal.sql;

import dev.mortise.lock.spi.Option;
import dev.mortise.lock.spi.StoreUri;
import java.util.List;

/** The options and checks that the providers share. */
public final class ProviderOptions {
    /** The default number of sessions for claims without a key: one for each lane of {@link TableConnections}. */
    public static final int ROW_SESSIONS = 4;

    static final int TABLE_SESSIONS = 8;

    public static final Option<String> STRATEGY = Option.choice(
            "strategy",
            StoredLayout.ADVISORY,
            List.of(StoredLayout.ADVISORY, StoredLayout.TABLE),
            "How locks are stored: advisory (a row, with waiters queued on the server's advisory lock) or"
                    + " table (a row only).");

    /** The option {@code strategy} of a database without advisory locks. */
    public static final Option<String> TABLE_STRATEGY = Option.choice(
            "strategy",
            StoredLayout.TABLE,
            List.of(StoredLayout.TABLE),
            "How locks are stored: table (a row that expires by the database's clock).");

    public static final Option<Integer> SESSIONS = Option.number(
            "sessions",
            6,
            1,
            10_000,
            "With strategy=advisory: how many locks and waits use the server's queue, on a session each. Further ones"
                    + " use the row alone, over the other connections.");

    public static final Option<Integer> CONNECTIONS = Option.number(
            "connections",
            TABLE_SESSIONS,
            1,
            10_000,
            "The most connections of one client. With strategy=advisory the default is sessions + " + ROW_SESSIONS
                    + ".");

    public static final Option<String> USER = Option.text("user", "", "Database user name.");
    public static final Option<String> PASSWORD = Option.secret("password", "Database password.");

    private ProviderOptions() {}

    public static void requireScheme(StoreUri uri, String scheme) {
        if (!uri.scheme().equals(scheme)) {
            throw new IllegalArgumentException("scheme " + uri.scheme() + " is not supported; expected " + scheme);
        }
    }

    /** How strategy {@code advisory} divides its connections between claims with a key, and statements on rows. */
    public record AdvisoryLimits(int keys, int rows) {}

    public static AdvisoryLimits advisoryLimits(StoreUri uri) {
        int keys = uri.get(SESSIONS);
        if (!uri.options().containsKey(CONNECTIONS.name())) {
            return new AdvisoryLimits(keys, ROW_SESSIONS);
        }
        int all = uri.get(CONNECTIONS);
        if (!uri.options().containsKey(SESSIONS.name())) {
            keys = Math.max(0, Math.min(keys, all - ROW_SESSIONS));
        } else if (keys >= all) {
            throw new IllegalArgumentException("option connections (" + all + ") must be larger than sessions (" + keys
                    + "), which it includes: raise connections, or remove sessions");
        }
        return new AdvisoryLimits(keys, all - keys);
    }

    /** Checks the scheme and the options, and returns whether the strategy is advisory. */
    public static boolean isAdvisory(StoreUri uri, String scheme) {
        requireScheme(uri, scheme);
        boolean advisory = uri.get(STRATEGY).equals(StoredLayout.ADVISORY);
        if (!advisory && uri.options().containsKey(SESSIONS.name())) {
            throw new IllegalArgumentException("option sessions does not apply to strategy=table: remove it");
        }
        return advisory;
    }
}
