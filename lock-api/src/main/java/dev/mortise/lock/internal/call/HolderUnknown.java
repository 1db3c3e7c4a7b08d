package dev.mortise.lock.internal.call;

/** The cause of a failed {@code holder} call whose store works, but cannot tell whether this one lock is held. */
public final class HolderUnknown extends Exception {
    private static final long serialVersionUID = 1;

    public HolderUnknown() {
        super("the servers' responses leave the holder open", null, false, false);
    }
}
