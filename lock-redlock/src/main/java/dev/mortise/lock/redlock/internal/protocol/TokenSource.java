package dev.mortise.lock.redlock.internal.protocol;

import java.util.function.LongSupplier;

/** Chooses the tokens that this client proposes. Thread-safe. */
public final class TokenSource {
    /** How far a token from a client's wall clock may be ahead of a server's clock: one day. */
    public static final long AHEAD_MICROS = 86_400_000_000L;

    /** Lua's numbers are exact only below this. In microseconds it is the year 2255. */
    public static final long TOKENS_END = 1L << 53;

    /** The largest token known to be in use, of any name. */
    private long seen;

    /**
     * The largest value so far of a reported token minus the ticker's reading when it was reported, in microseconds.
     * Added to the current reading, it estimates the token that the client with the fastest clock would propose now.
     */
    private long pace = Long.MIN_VALUE;

    /** Whether a server has refused a token as too far ahead. The wall clock is not used after that. */
    private boolean wallRefused;

    private final Quorum quorum;
    private final LongSupplier wallMicros;

    TokenSource(Quorum quorum, LongSupplier wallMicros) {
        this.quorum = quorum;
        this.wallMicros = wallMicros;
    }

    public record Choice(long token, long aheadMicros) {
        Choice above(long earlier) {
            return token > earlier ? this : new Choice(earlier + 1, 2 * AHEAD_MICROS);
        }
    }

    /** Records a token that a server reported. */
    void see(long token) {
        long now = quorum.now() / 1000;
        synchronized (this) {
            seen = Math.max(seen, token);
            pace = Math.max(pace, token - now);
        }
    }

    /**
     * Returns the first token to propose: the wall clock's time, or an estimate of other clients' tokens if that is
     * larger. The estimate is a token that a server has reported, plus the time since. A client with a slow clock thus
     * keeps up with those that have fast ones, and needs one round.
     *
     * <p>A server refuses a token that is too far ahead of its clock. The estimate gets twice the wall clock's limit,
     * because it builds on a token that one server may have only just accepted, and that the others would refuse.
     */
    Choice first() {
        long now = quorum.now() / 1000;
        long wall = wallMicros.getAsLong();
        synchronized (this) {
            long next = pace == Long.MIN_VALUE ? seen + 1 : Math.max(seen + 1, pace + now);
            return wall > next && !wallRefused ? new Choice(wall, AHEAD_MICROS) : new Choice(next, 2 * AHEAD_MICROS);
        }
    }

    /**
     * Returns the token to propose after a "too far ahead" refusal. It ignores the clock, which would be refused again.
     */
    Choice next() {
        synchronized (this) {
            return new Choice(seen + 1, 2 * AHEAD_MICROS);
        }
    }

    synchronized void distrustWallClock() {
        wallRefused = true;
    }
}
