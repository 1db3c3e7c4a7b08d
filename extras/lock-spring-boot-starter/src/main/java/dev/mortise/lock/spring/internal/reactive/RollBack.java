package dev.mortise.lock.spring.internal.reactive;

import java.util.Objects;

/** Carries a failure through the transaction advice, which would commit after it. */
final class RollBack extends RuntimeException {
    private static final long serialVersionUID = 1;

    RollBack(Throwable failure) {
        super(failure.toString(), failure, /* enableSuppression= */ false, /* writableStackTrace= */ false);
    }

    static Throwable unwrap(Throwable error) {
        return error instanceof RollBack ? Objects.requireNonNull(error.getCause()) : error;
    }
}
