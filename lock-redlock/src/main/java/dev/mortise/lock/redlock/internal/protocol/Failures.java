package dev.mortise.lock.redlock.internal.protocol;

import dev.mortise.lock.internal.call.StoreFailure;
import dev.mortise.lock.redlock.internal.protocol.Node.RequestFailure;
import java.util.concurrent.CompletionException;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/** Classifies and describes the failure of a request to one server. */
public final class Failures {
    /** The start of the message for a server with unsafe settings. */
    public static final String UNSUITABLE = "is unsuitable: ";

    /** The start of the message for a second address of one server. */
    public static final String TWIN = "is the same server as ";

    /** Redis error codes that a retry does not fix. */
    private static final Pattern PERMANENT = Pattern.compile(
            "\\b(NOAUTH|WRONGPASS|NOPERM|WRONGTYPE|OOM|MISCONF|DENIED)\\b|user executing the script can't"
                    + "|ACL failure in script|not allowed from script|(?i:unknown (\\w+ )?command)|" + UNSUITABLE);

    private Failures() {}

    /**
     * Whether a retry cannot fix the failure. {@code why} is a result of {@link #why}, or null if the request did not
     * fail.
     */
    public static boolean isPermanent(@Nullable String why) {
        return why != null && PERMANENT.matcher(why).find();
    }

    /** A failure is permanent if the servers that refuse permanently leave no majority. */
    static StoreFailure.Kind kind(long refusing, int servers) {
        return refusing > servers / 2 ? StoreFailure.Kind.OTHER : StoreFailure.Kind.UNAVAILABLE;
    }

    static boolean mayHaveTakenEffect(@Nullable Throwable failure) {
        return !(failure != null && cause(failure) instanceof RequestFailure silence) || silence.mayHaveTakenEffect();
    }

    public static String why(@Nullable Throwable failure) {
        if (failure == null) {
            return "no answer";
        }
        String message = cause(failure).getMessage();
        return message == null ? cause(failure).toString() : message;
    }

    public static Throwable cause(Throwable failure) {
        Throwable cause = failure.getCause();
        return failure instanceof CompletionException && cause != null ? cause : failure;
    }
}
