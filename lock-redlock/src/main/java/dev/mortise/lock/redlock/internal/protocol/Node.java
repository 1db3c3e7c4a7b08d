package dev.mortise.lock.redlock.internal.protocol;

import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * One of the N servers, as the {@link Protocol} sees it. Each call returns at once and answers later, once, on any thread;
 * a call that gets no answer fails with {@link Silence}, or never ends: the protocol has an alarm of its own for each round.
 *
 * <p>What a server does with each call is written in the script of the same name.
 */
public interface Node {
    /** The key of a server's own state. Error messages name it for the operator. */
    String STATE_KEY = "mortise:redlock";

    /** The most claims in one script, which then blocks its server for about a millisecond. */
    int BATCH = 1000;

    /** The server as people know it: host and port, without secrets. */
    String name();

    /** Asks for the lock of a name with a token that the client proposes: {@code propose.lua}. */
    CompletableFuture<Vote> propose(Proposal proposal);

    /** Lengthens claims, all in one call: {@code renew.lua}. */
    CompletableFuture<Renewed> renew(List<Kept> kept);

    /**
     * Raises the fences of the claims that are present to the ballot: {@code regain.lua}.
     *
     * @param kept each with what remains of its lease
     * @param create whether to create the keys that are missing
     */
    CompletableFuture<Renewed> regain(List<Kept> kept, TokenSource.Choice ballot, boolean create);

    /**
     * Removes the owner's key, unless its token is above {@code upTo}: {@code release.lua}. Goes over the connection of the owner's proposals,
     * behind them, or after that was closed.
     *
     * @return whether there was one
     */
    CompletableFuture<Boolean> release(String name, String owner, long upTo);

    /** What the server remembers, and whether it has recorded this address list: {@code memory.lua}. */
    CompletableFuture<Memory> memory(String addresses);

    /**
     * Gives a server without memory a new one, if the mark is still its mark: {@code join.lua}.
     *
     * @param floor every token from now on is larger
     * @return false if the mark has changed, or the server is of a later generation
     */
    CompletableFuture<Boolean> join(String mark, Terms terms, long floor, Admission admission, Roster roster);

    /**
     * Moves a server with valid state to the roster's generation, and records its addresses: {@code enrol.lua}.
     *
     * @param readyAtMicros from the {@link Memory} that the decision rests on
     * @return false if the server has lost that state or is of a later generation
     */
    CompletableFuture<Boolean> enrol(long readyAtMicros, Roster roster);

    /** The address lists that the server has recorded, of any generation: {@code lists.lua}. */
    CompletableFuture<List<Roster>> lists();

    /** Who holds the name at this server: {@code look.lua}. */
    CompletableFuture<Optional<Look>> look(String name);

    /** Sets the name's mark if it is at most {@code from}: {@code advance.lua}. */
    CompletableFuture<Marked> advance(String name, String owner, long from, long to);

    /** One page of the locks whose names start with the prefix: {@code scan.lua}. */
    CompletableFuture<Page> scan(String prefix, String cursor);

    /** When a joining server starts to vote. */
    enum Admission {
        /** One longest lease after its loss was first seen. */
        AFTER_LOSS,
        /** One longest lease from now, because leases may still stand on a server that it replaces. */
        AFTER_CHANGE,
        AT_ONCE,
        /** It only records the terms and the roster, and refuses other generations' joins that are under way. */
        NOT_YET
    }

    /**
     * The members of a deployment; see {@link Membership}.
     *
     * @param addresses one client's sorted list of them
     */
    record Roster(long generation, String addresses) {}

    /**
     * What all clients and servers of a deployment have in common. Kept by the servers; a proposal under other terms is
     * refused.
     *
     * @param attemptMillis the longest that an attempt lasts, from its first send to its decision
     * @param longestMillis the longest lease
     */
    record Terms(long attemptMillis, long longestMillis) {
        /** The version of the keys and votes. Layout 2 only adds fields, so it keeps this number. */
        public static final int FORMAT = 1;

        @Override
        public String toString() {
            return "format " + FORMAT + ", attempt " + attemptMillis + " ms, longest lease " + longestMillis + " ms";
        }
    }

    /**
     * One proposal.
     *
     * @param token the token proposed; positive, below 2^53, in microseconds since 1970
     * @param again whether this owner may have a key from an earlier round of this very attempt, to be replaced; else a key
     *     of this owner is a claim that is live, and is answered with {@link Answer#MINE}
     * @param aheadMicros how far before the server's clock a token may be
     */
    record Proposal(
            String name, String owner, long token, long leaseMillis, boolean again, long aheadMicros, Terms terms) {
        Kept kept(long granted) {
            return new Kept(name, owner, granted, leaseMillis);
        }
    }

    /** How a server answers a proposal. */
    enum Answer {
        /** The owner has the key, with this token, for a full lease from now. */
        OK,
        /** The owner had the key already, with the token that is the vote's fence, and has it for a full lease from now. */
        MINE,
        /** Another owner has the key. */
        HELD,
        /** The token is not larger than one that this server knows. */
        STALE,
        /** The token is too far before the server's clock. */
        TOO_FAR,
        /** The server has its memory again, but does not vote yet. */
        NOT_READY,
        /** The server has lost its memory; it is known by the mark. */
        NO_MEMORY,
        /** The server is of a deployment with other terms. */
        OTHER_TERMS;

        /** Whether a server with valid state refused the key. */
        boolean lacksKey() {
            return this == HELD || this == STALE || this == TOO_FAR || this == NOT_READY;
        }

        /** Whether it is a vote, for or against. */
        boolean votes() {
            return this != NOT_READY && this != NO_MEMORY && this != OTHER_TERMS;
        }
    }

    /**
     * A server's answer to a proposal.
     *
     * @param fence what a token must be larger than, for all answers that know it; the token itself for {@code OK} and
     *     {@code MINE}; else 0
     * @param restMillis how long the other owner's key lives unless renewed, or how long until the server votes; else 0
     * @param detail the mark for {@code NO_MEMORY}, the server's terms for {@code OTHER_TERMS}, the key's "OWNER TOKEN"
     *     for {@code HELD}; else empty
     * @param generation only votes of the same one count together
     */
    record Vote(Answer answer, long fence, long restMillis, String detail, long generation) {}

    /** A claim to be kept: exactly this owner's, with this token. */
    record Kept(String name, String owner, long token, long leaseMillis) {}

    /**
     * The answer to a renewal.
     *
     * @param mark the mark of a server without memory, which knows nothing of any claim; else null
     * @param live for each claim, in order, whether it has its key; empty without memory
     * @param fence after {@link #regain}, the largest fence of the claims' names; else 0
     */
    record Renewed(@Nullable String mark, List<Boolean> live, long generation, long fence) {}

    /**
     * What a server remembers.
     *
     * @param mark the mark of a server without memory; else null
     * @param markAtMicros when the mark was made, by the server's clock; 0 with memory
     * @param nowMicros the server's clock
     * @param high the largest token that it knows; without memory, that of the data it restarted with, or 0
     * @param readyAtMicros from when on it votes, by the server's clock; 0 without memory
     * @param terms its terms, which survive a restart with data like the generation and the lists; null if there are
     *     none, or they cannot be read
     * @param listed whether the client's address list is recorded for this generation
     * @param changed whether the generation changed within the longest lease
     * @param movedFrom the generation from which it moved to this one with its state; this generation if an
     *     operator initialised it; else -1
     */
    record Memory(
            @Nullable String mark,
            long markAtMicros,
            long nowMicros,
            long high,
            long readyAtMicros,
            @Nullable Terms terms,
            long generation,
            boolean listed,
            boolean changed,
            long movedFrom) {
        boolean lost() {
            return mark != null;
        }
    }

    /** Who holds a name at one server. */
    record Look(String owner, long token, long restMillis) {}

    /** A name's mark at one server after an advance, and whether the caller's owner has set it. */
    record Marked(long value, boolean own) {}

    /** Some locks of one server by name, and the cursor of the next page. */
    record Page(String cursor, Map<String, Look> locks) {}

    /** No answer. */
    final class Silence extends Exception {
        private static final long serialVersionUID = 1;

        private final boolean mayHaveTakenEffect;

        /**
         * No answer, and why.
         *
         * @param mayHaveTakenEffect false only if the request certainly never reaches the server
         */
        public Silence(String why, boolean mayHaveTakenEffect, @Nullable Throwable cause) {
            super(why, cause, false, false);
            this.mayHaveTakenEffect = mayHaveTakenEffect;
        }

        public boolean mayHaveTakenEffect() {
            return mayHaveTakenEffect;
        }
    }
}
