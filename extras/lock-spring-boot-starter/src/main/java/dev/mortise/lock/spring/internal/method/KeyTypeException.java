package dev.mortise.lock.spring.internal.method;

/** Refuses a key for the type of one of its parts, whatever that part's value is. */
final class KeyTypeException extends IllegalArgumentException {
    private static final long serialVersionUID = 1;

    KeyTypeException(String message) {
        super(message);
    }

    static void require(boolean condition, String message) {
        if (!condition) {
            throw new KeyTypeException(message);
        }
    }
}
