package dev.mortise.lock.spring;

import dev.mortise.lock.Lease;
import dev.mortise.lock.spi.Claim;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** The leases of the {@link Locked} methods that this thread is in. Use them for their tokens, and do not release them. */
public final class CurrentLease {
    /** One method call. */
    private record Frame(
            String declaredName,
            List<Lease> leases,
            @Nullable Frame caller) {}

    private static final ThreadLocal<@Nullable Frame> INNERMOST = new ThreadLocal<>();

    private CurrentLease() {}

    /**
     * The lease of the innermost {@link Locked} method.
     *
     * @throws IllegalStateException if the thread is in none, or that method has locked several names
     */
    public static Lease get() {
        Frame frame = INNERMOST.get();
        if (frame == null) {
            throw notLocked("a @Locked method");
        }
        if (frame.leases().size() != 1) {
            throw new IllegalStateException("this method holds "
                    + frame.leases().size() + " locks; call CurrentLease.get(\"" + frame.declaredName() + ":\" + key)");
        }
        return frame.leases().get(0);
    }

    /**
     * The innermost lease with this full name, or with this {@link Locked#name()} and a single key.
     *
     * @throws IllegalStateException if there is none
     */
    public static Lease get(String name) {
        for (Frame frame = INNERMOST.get(); frame != null; frame = frame.caller()) {
            for (Lease lease : frame.leases()) {
                if (lease.name().equals(name)
                        || (frame.declaredName().equals(name) && frame.leases().size() == 1)) {
                    return lease;
                }
            }
        }
        throw notLocked("a @Locked method that holds '" + Claim.printable(name) + "'");
    }

    private static IllegalStateException notLocked(String what) {
        return new IllegalStateException("this thread is not in " + what
                + "; a call from within the same bean bypasses the lock, so call it through another bean");
    }

    /** The lease with this full name, if an enclosing method holds it. */
    static Optional<Lease> find(String name) {
        for (Frame frame = INNERMOST.get(); frame != null; frame = frame.caller()) {
            for (Lease lease : frame.leases()) {
                if (lease.name().equals(name)) {
                    return Optional.of(lease);
                }
            }
        }
        return Optional.empty();
    }

    static void enter(String declaredName, List<Lease> leases) {
        INNERMOST.set(new Frame(declaredName, leases, INNERMOST.get()));
    }

    static void leave() {
        Frame frame = INNERMOST.get();
        if (frame == null || frame.caller() == null) {
            INNERMOST.remove();
        } else {
            INNERMOST.set(frame.caller());
        }
    }
}
