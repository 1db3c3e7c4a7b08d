package dev.mortise.lock.redlock;

import dev.mortise.lock.redlock.Node.Silence;
import java.util.concurrent.CompletionException;
import org.jspecify.annotations.Nullable;

/** Reads the failure of a request to one server. */
final class Failures {
    private Failures() {}

    static boolean mayHaveTakenEffect(@Nullable Throwable failure) {
        return !(failure != null && cause(failure) instanceof Silence silence) || silence.mayHaveTakenEffect();
    }

    static String why(@Nullable Throwable failure) {
        if (failure == null) {
            return "no answer";
        }
        String message = cause(failure).getMessage();
        return message == null ? cause(failure).toString() : message;
    }

    static Throwable cause(Throwable failure) {
        Throwable cause = failure.getCause();
        return failure instanceof CompletionException && cause != null ? cause : failure;
    }
}
