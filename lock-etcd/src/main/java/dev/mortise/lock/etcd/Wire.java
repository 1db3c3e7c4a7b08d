package dev.mortise.lock.etcd;

import dev.mortise.lock.internal.Deadline;
import dev.mortise.lock.internal.StoreFailure;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * What is asked of etcd. Each call ends by its limit, whatever the servers do. What it asks for again is said; an entering is
 * never asked for again once it may have been sent. For any thread.
 */
interface Wire extends AutoCloseable {

    /**
     * One owner's key.
     *
     * @param key the whole key
     * @param value what stands in it
     * @param created the revision that made it: the fencing token
     * @param lease on which it is
     */
    record Entry(String key, String value, long created, long lease) {}

    /**
     * A part of a name's line.
     *
     * @param own the own entry, or null
     * @param made whether this call made it
     * @param before entries of others that were there before, the next one first; none if the own one is the oldest. Where
     *     there is no own one, the oldest
     * @param revision at which these were all that were before the own one; 0 if there may be others
     * @param term of the leader, when it was answered
     */
    record Line(@Nullable Entry own, boolean made, List<Entry> before, long revision, long term) {
        /** How many are told of, if there are no more. */
        static final int NEAR = 4;

        /** Of which nothing else is known than who is next. */
        Line(@Nullable Entry own, boolean made, @Nullable Entry ahead, long term) {
            this(own, made, ahead == null ? List.of() : List.of(ahead), 0, term);
        }

        @Nullable
        Entry ahead() {
            return before.isEmpty() ? null : before.get(0);
        }
    }

    /**
     * Entries that are there.
     *
     * @param term of the leader, when it was answered
     */
    record Found(List<Entry> entries, long term) {}

    /**
     * The answer to a proof of life.
     *
     * <p>It comes from one server alone, and that may have been the leader once: stopped for a while, it answers before it
     * notices. So it counts only if the term is still the same in the answer to something that a majority stands behind and
     * that was sent after this one came: there is one leader a term, and it was that one then.
     *
     * @param seconds that the lease now has; 0 if there is none of this id; negative if there was no answer
     * @param term which was the server's before it looked at the lease
     */
    record Proof(long seconds, long term) {
        static final Proof NONE = new Proof(-1, 0);
    }

    /**
     * What was removed.
     *
     * @param own what was there, or null
     * @param oldest the oldest of all before, the own one too
     * @param next the oldest of all after
     * @param term of the leader, when it was answered
     * @param again whether an earlier request of this call was left without an answer, and may have removed it
     */
    record Left(
            @Nullable Entry own,
            @Nullable Entry oldest,
            @Nullable Entry next,
            long term,
            boolean again) {
        /**
         * What was removed.
         *
         * @param oldest the two oldest before; the second is the oldest after if the first is what was removed
         */
        static Left of(@Nullable Entry own, List<Entry> oldest, long term, boolean again) {
            Entry first = oldest.isEmpty() ? null : oldest.get(0);
            boolean isOwn = own != null && first != null && own.key().equals(first.key());
            Entry next = isOwn ? oldest.size() < 2 ? null : oldest.get(1) : first;
            return new Left(own, first, next, term, again);
        }
    }

    /**
     * A lease granted.
     *
     * @param seconds as given, which may be more than was asked for
     */
    record Granted(long id, long seconds) {}

    /** One proof of life sent. */
    interface Beat {
        Proof await(Deadline limit) throws InterruptedException;
    }

    /** Tells that something has become of a key. For one waiting thread. */
    interface Watching extends AutoCloseable {
        /** Waits until the store watches; false if it does not. */
        boolean begun(Deadline limit) throws InterruptedException;

        /** Waits for an event, or for the end of the watch; false if there was neither by the end. */
        boolean await(Deadline limit) throws InterruptedException;

        /** Whether it tells nothing any more. */
        boolean isBroken();

        @Override
        void close();
    }

    /** Is told of keys that go, by the thread that reads: quickly, and in that order. */
    interface Departures {
        /** All that goes after this revision will be told. */
        void begun(long revision);

        void gone(String key, long revision);

        /** Nothing is told any more. */
        void over();
    }

    /** Without a server's name, for messages. */
    String shown();

    /**
     * Enters the line.
     *
     * @param ifFree only if nobody is in it
     * @throws LeaseGone if there is no such lease; nothing was done
     */
    Line enter(StoredLayout keys, String owner, String value, long lease, boolean ifFree, Deadline limit)
            throws StoreFailure, InterruptedException;

    /**
     * Looks at the own entry, and at the one next before it.
     *
     * @param here as one server has it, which may be behind: what it answers of the term proves nothing then
     */
    Line look(StoredLayout keys, String owner, long created, boolean here, Deadline limit)
            throws StoreFailure, InterruptedException;

    /** Removes the own entry. Asked again without an answer. */
    Left leave(StoredLayout keys, String owner, Deadline limit) throws StoreFailure, InterruptedException;

    /**
     * Removes the own entry and, if nobody else is in the line, makes one for another owner in the same step: it is then the
     * next one. Sent once.
     *
     * @param created when the own entry was
     * @param value of the other one
     * @param lease of the other one
     * @return null if this does not offer it; nothing was done
     * @throws LeaseGone if there is no such lease; nothing was done
     */
    default @Nullable Left pass(
            StoredLayout keys, String owner, long created, String next, String value, long lease, Deadline limit)
            throws StoreFailure, InterruptedException {
        return null;
    }

    /** Those of these keys that are there. A read that a majority stands behind. */
    Found find(List<String> keys, Deadline limit) throws StoreFailure, InterruptedException;

    /** The oldest of a name. */
    @Nullable
    Entry oldest(StoredLayout keys, Deadline limit) throws StoreFailure, InterruptedException;

    Granted grant(long seconds, Deadline limit) throws StoreFailure, InterruptedException;

    /** Ends a lease, with all keys on it; also fine if there is none. */
    void revoke(long lease, Deadline limit) throws StoreFailure, InterruptedException;

    /** The same; nobody waits for it. */
    CompletableFuture<?> revokeSoon(long lease);

    /** What is left of a lease in whole seconds, rounded down; negative if there is none. */
    long left(long lease, Deadline limit) throws StoreFailure, InterruptedException;

    /** Sends a proof of life. */
    Beat beat(long lease);

    Watching watch(String key);

    /** Watches all of a name's keys; null where what a watch missed would not be known. Its {@code await} tells of its end. */
    default @Nullable Watching watch(StoredLayout keys, Departures to) {
        return null;
    }

    /** Checks the store at connect. */
    void probe(String prefix, Deadline limit) throws StoreFailure, InterruptedException;

    /** The server versions that {@link #probe} found. */
    default Set<String> versions() {
        return Set.of();
    }

    boolean isClosed();

    @Override
    void close();

    /** There is no such lease. */
    final class LeaseGone extends StoreFailure {
        private static final long serialVersionUID = 1;

        LeaseGone(@Nullable Throwable cause) {
            super(Kind.TEMPORARY, "the lease has ended", "try again", false, cause);
        }
    }
}
