package dev.mortise.lock.internal.call;

/** What a failed request may have done in the store. */
public enum Effect {
    /** It certainly changed nothing, and never will. */
    NONE,
    /** It may have taken effect, or still may. */
    POSSIBLE;

    public static Effect possibleIf(boolean condition) {
        return condition ? POSSIBLE : NONE;
    }
}
