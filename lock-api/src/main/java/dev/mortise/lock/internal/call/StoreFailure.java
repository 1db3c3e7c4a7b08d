package dev.mortise.lock.internal.call;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.internal.Inputs;
import org.jspecify.annotations.Nullable;

/**
 * A request that got no usable response. Each backend's {@code Failures} class maps its library's errors to this type,
 * and the backend converts it with {@link #toException} at the SPI.
 */
public class StoreFailure extends Exception {
    private static final long serialVersionUID = 1;

    /** The distinctions that retry and failover logic needs. */
    public enum Kind {
        /** A timeout or a broken connection. Another server, or a later attempt, may succeed. */
        UNAVAILABLE,
        /** A TLS handshake broke off without a stated reason, as it does during a restart. Nothing was sent. */
        HANDSHAKE,
        /** One side rejected the other's certificate. Nothing was sent. */
        CERTIFICATE,
        /** A state that passes by itself, such as a server that is starting, failing over or overloaded. */
        TEMPORARY,
        /** A permanent error response, or a refusal by the client itself. */
        OTHER
    }

    private final Kind kind;
    private final String advice;
    private final boolean mayHaveTakenEffect;

    /** A failure of kind {@link Kind#OTHER}. The texts are as in {@link LockStoreException}. */
    public StoreFailure(String what, String advice, Effect effect) {
        this(what, advice, effect, null);
    }

    public StoreFailure(String what, String advice, Effect effect, @Nullable Throwable cause) {
        this(Kind.OTHER, what, advice, effect, cause);
    }

    public StoreFailure(Kind kind, String what, String advice, Effect effect) {
        this(kind, what, advice, effect, null);
    }

    public StoreFailure(Kind kind, String what, String advice, Effect effect, @Nullable Throwable cause) {
        super(what, cause);
        this.kind = kind;
        this.advice = advice;
        mayHaveTakenEffect = effect == Effect.POSSIBLE;
    }

    public static StoreFailure unavailable(String what, String advice, Effect effect) {
        return unavailable(what, advice, effect, null);
    }

    public static StoreFailure unavailable(String what, String advice, Effect effect, @Nullable Throwable cause) {
        return new StoreFailure(Kind.UNAVAILABLE, what, advice, effect, cause);
    }

    public static StoreFailure temporary(String what, String advice, Effect effect) {
        return temporary(what, advice, effect, null);
    }

    public static StoreFailure temporary(String what, String advice, Effect effect, @Nullable Throwable cause) {
        return new StoreFailure(Kind.TEMPORARY, what, advice, effect, cause);
    }

    public static StoreFailure closed() {
        return new StoreFailure("this store client was closed", "open a new client", Effect.NONE);
    }

    /** An acquire for an owner whose release came first. */
    public static StoreFailure alreadyReleased() {
        return new StoreFailure("this owner was already released", "use a new claim for each attempt", Effect.NONE);
    }

    public Kind kind() {
        return kind;
    }

    public boolean isUnavailable() {
        return kind == Kind.UNAVAILABLE;
    }

    /** Whether a waiting acquire should retry. */
    public boolean isTransient() {
        return kind != Kind.OTHER && kind != Kind.CERTIFICATE;
    }

    /** Whether only the connection to one server failed, so that another server is worth trying. */
    public boolean isConnectionFailure() {
        return kind == Kind.UNAVAILABLE || kind == Kind.HANDSHAKE || kind == Kind.CERTIFICATE;
    }

    public String advice() {
        return advice;
    }

    /** False only if the request certainly changed nothing in the store, and never will. */
    public boolean mayHaveTakenEffect() {
        return mayHaveTakenEffect;
    }

    /** Adds the possible effect of an earlier request in the same call. */
    public StoreFailure orEffect(boolean earlierEffect) {
        return earlierEffect && !mayHaveTakenEffect
                ? new StoreFailure(kind, String.valueOf(getMessage()), advice, Effect.POSSIBLE, getCause())
                : this;
    }

    /** Returns this failure for an operation that leaves nothing to undo. */
    public StoreFailure withoutEffect() {
        return new StoreFailure(kind, String.valueOf(getMessage()), advice, Effect.NONE, this);
    }

    /** The cause and the remedy in one line. */
    public String describe() {
        return getMessage() + "; " + advice;
    }

    /** The exception for the caller of {@code operation}. Its cause is the client library's error, if there is one. */
    public LockStoreException toException(String store, String operation) {
        String tried = Inputs.brief(operation + ": " + getMessage()).replace('\n', ' ');
        String remedy = Inputs.brief(advice);
        Throwable cause = getCause() == null ? this : getCause();
        return isTransient()
                ? LockStoreException.transientFailure(store, tried, remedy, mayHaveTakenEffect, cause)
                : LockStoreException.permanentFailure(store, tried, remedy, mayHaveTakenEffect, cause);
    }
}
