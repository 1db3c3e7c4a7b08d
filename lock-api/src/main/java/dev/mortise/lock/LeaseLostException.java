package dev.mortise.lock;

import java.util.Objects;

/**
 * The lease ended without a release. Work done since then may have overlapped with another holder's. The cause is the
 * error of the last renewal, if that failed.
 */
public final class LeaseLostException extends LockException {
    private static final long serialVersionUID = 1;

    private final Loss loss;

    LeaseLostException(Loss loss) {
        this(loss, "");
    }

    LeaseLostException(Loss loss, String remedy) {
        super(loss + remedy, loss.cause());
        this.loss = Objects.requireNonNull(loss, "loss");
    }

    /** Returns which lease was lost, and why. */
    public Loss loss() {
        return loss;
    }
}
