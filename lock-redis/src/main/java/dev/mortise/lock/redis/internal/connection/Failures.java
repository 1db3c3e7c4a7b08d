package dev.mortise.lock.redis.internal.connection;

import dev.mortise.lock.internal.call.Effect;
import dev.mortise.lock.internal.call.StoreFailure;
import java.util.Locale;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import redis.clients.jedis.exceptions.JedisDataException;
import redis.clients.jedis.exceptions.JedisException;

/** Maps Jedis errors and Redis error replies to {@link StoreFailure}. */
public final class Failures {

    /**
     * Matches the error codes which mean that nothing was done. Before Redis 7.0, the code of an error inside a script
     * follows other text and a hyphen.
     */
    private static final Pattern REFUSED = Pattern.compile("(?:^|-)(READONLY|LOADING|CLUSTERDOWN|MASTERDOWN|TRYAGAIN"
            + "|NOREPLICAS|OOM|MISCONF|BUSY|NOAUTH|NOPERM|WRONGPASS|MOVED|ASK|CROSSSLOT|NOSCRIPT|WRONGTYPE)\\b");

    /** READONLY is here because a failover demotes a master; the probe refuses a replica at connect. */
    private static final Set<String> TEMPORARY = Set.of(
            "READONLY",
            "LOADING",
            "CLUSTERDOWN",
            "MASTERDOWN",
            "TRYAGAIN",
            "NOREPLICAS",
            "BUSY",
            "MOVED",
            "ASK",
            "NOSCRIPT");

    /** The error codes of a server that is no longer the master. Its address may already lead to another server. */
    private static final Set<String> DEMOTED = Set.of("READONLY", "LOADING", "MASTERDOWN", "NOREPLICAS");

    /** Matches the errors of a script whose slot moves or fails while it runs. It may have written before. */
    private static final Pattern SLOT_GONE =
            Pattern.compile("non local key in a cluster node|a slot not served|while the cluster is down");

    /** Matches the errors for a command that the server has disabled, for all clients or in scripts. */
    private static final Pattern DISABLED =
            Pattern.compile("(?i)unknown (\\w+ )?command|command is not allowed from script");

    public static final String ALLOW_COMMAND = "enable that command, or use a server that has it";

    private Failures() {}

    public static boolean isDemoted(JedisDataException error) {
        return DEMOTED.contains(code(error));
    }

    /** Whether a Cluster is in the middle of a failover or of moving a slot. */
    static boolean isSettling(JedisDataException error) {
        return code(error).equals("CLUSTERDOWN") || code(error).equals("TRYAGAIN");
    }

    static boolean isUnknownCommand(JedisDataException error) {
        return String.valueOf(error.getMessage()).startsWith("ERR unknown command");
    }

    /** Whether the server closes the connection after this reply. */
    static boolean refusesConnection(JedisDataException error) {
        String message = String.valueOf(error.getMessage());
        return message.startsWith("ERR max number of clients") || message.startsWith("DENIED");
    }

    /** Returns the failure of a Cluster call that ran out of time while following redirects. */
    static StoreFailure stillRedirected(JedisDataException error) {
        return StoreFailure.unavailable(
                "no time is left to follow " + error.getMessage(), "retry when the slot has moved", Effect.NONE, error);
    }

    /** Maps a failure to get a connection. */
    static StoreFailure beforeSending(JedisException error, String server) {
        return error instanceof JedisDataException reply ? errorReply(reply) : disconnected(error, false, server);
    }

    /**
     * Adds the first failure of a retried call to its final timeout, because the timeout alone would hide the cause.
     */
    static StoreFailure after(StoreFailure last, @Nullable StoreFailure first) {
        if (!last.isUnavailable()
                || first == null
                || String.valueOf(last.getMessage()).contains(String.valueOf(first.getMessage()))) {
            return last;
        }
        return new StoreFailure(
                first.isTransient() ? last.kind() : first.kind(),
                last.getMessage() + "; before that: " + first.getMessage(),
                first.advice(),
                Effect.possibleIf(last.mayHaveTakenEffect()),
                last.getCause());
    }

    /** Returns the error's code if it means that nothing was done, and otherwise an empty string. */
    public static String code(JedisDataException error) {
        String message = String.valueOf(error.getMessage());
        Matcher matcher = REFUSED.matcher(message);
        if (matcher.find()) {
            return matcher.group(1);
        }
        // Two errors have no code: AUTH at a server without a password, and an ACL denial inside a script.
        String lower = message.toLowerCase(Locale.ROOT);
        return lower.contains("without any password configured")
                ? "WRONGPASS"
                : lower.contains("user executing the script can't") || lower.contains("acl failure in script")
                        ? "NOPERM"
                        : "";
    }

    /** Maps an error reply. */
    public static StoreFailure errorReply(JedisDataException error) {
        String what = String.valueOf(error.getMessage());
        if (what.startsWith("DENIED")) {
            return new StoreFailure(
                    "the server is in protected mode and rejects remote clients",
                    "set passwords for its users, then set protected-mode to no",
                    Effect.NONE,
                    error);
        }
        if (refusesConnection(error)) {
            return StoreFailure.temporary(what, "raise maxclients, or close some clients", Effect.NONE, error);
        }
        if (what.contains("cluster support disabled")) {
            return new StoreFailure(what, "the server is not part of a Cluster: use redis://", Effect.NONE, error);
        }
        if (SLOT_GONE.matcher(what).find()) {
            return StoreFailure.temporary(what, "retry when the cluster is healthy", Effect.POSSIBLE, error);
        }
        String code = code(error);
        if (code.isEmpty() && DISABLED.matcher(what).find()) {
            return new StoreFailure(what + Script.commandOf(what), ALLOW_COMMAND, Effect.POSSIBLE, error);
        }
        String advice = switch (code) {
            case "READONLY" -> "the server is a replica: use the address of the master, or redis+sentinel://";
            case "LOADING" -> "the server is starting: retry when it has loaded its data";
            case "CLUSTERDOWN", "MASTERDOWN", "TRYAGAIN" -> "retry when the cluster is healthy";
            case "NOREPLICAS" -> "check why the server's replicas are unavailable (min-replicas-to-write)";
            case "OOM" -> "give the server more memory (maxmemory)";
            case "MISCONF" -> "check the server log for why it cannot write to disk";
            case "BUSY" -> "find the script that blocks the server (SCRIPT KILL ends it)";
            case "NOAUTH", "WRONGPASS" -> "give user and password (or password-file) in the URI or as options";
            case "NOPERM" -> "grant the user the permissions listed in docs/stores/redis.md";
            case "WRONGTYPE" -> "another application uses the same keys: choose another prefix";
            case "MOVED", "ASK", "CROSSSLOT" -> "the server belongs to a Cluster: use redis+cluster://";
            default -> "check the server log";
        };
        if (code.equals("NOPERM")) {
            what = (what.contains(code) ? "" : code + " ") + what + Script.commandOf(what);
        }
        return TEMPORARY.contains(code)
                ? StoreFailure.temporary(what, advice, Effect.NONE, error)
                : new StoreFailure(what, advice, Effect.possibleIf(code.isEmpty()), error);
    }

    /** Maps a connection that broke or could not be opened. */
    static StoreFailure disconnected(JedisException error, boolean effect, String server) {
        Throwable root = error;
        for (int i = 0; i < 10; i++) {
            if (root instanceof ConnectFailure refused) {
                return refused.diagnosis().orEffect(effect);
            }
            Throwable next = root.getCause();
            if (next == null && root.getSuppressed().length > 0) {
                next = root.getSuppressed()[0];
            }
            if (next == null) {
                break;
            }
            root = next;
        }
        String what = root instanceof java.net.SocketTimeoutException
                ? "no answer in time from " + server
                : root instanceof java.net.UnknownHostException
                        ? "the host of " + server + " is not known"
                        : server + ": " + (root.getMessage() == null ? root.toString() : root.getMessage());
        return StoreFailure.unavailable(
                what, "check that the server runs and can be reached", Effect.possibleIf(effect), error);
    }
}
