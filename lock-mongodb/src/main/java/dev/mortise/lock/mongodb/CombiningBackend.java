package dev.mortise.lock.mongodb;

import static dev.mortise.lock.mongodb.Documents.NOW;
import static dev.mortise.lock.mongodb.Documents.op;

import com.mongodb.MongoBulkWriteException;
import com.mongodb.MongoException;
import com.mongodb.MongoServerException;
import com.mongodb.ReadConcern;
import com.mongodb.client.MongoDatabase;
import com.mongodb.client.model.BulkWriteOptions;
import com.mongodb.client.model.Filters;
import com.mongodb.client.model.UpdateOneModel;
import com.mongodb.client.model.UpdateOptions;
import com.mongodb.client.model.Updates;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.internal.Combiner;
import dev.mortise.lock.internal.Deadline;
import dev.mortise.lock.internal.Ids;
import dev.mortise.lock.internal.StoreFailure;
import dev.mortise.lock.internal.Uninterrupted;
import dev.mortise.lock.spi.Attempt;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.Claim;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BiFunction;
import java.util.function.Function;
import org.bson.Document;
import org.bson.conversions.Bson;

/**
 * Sends concurrent acquires, and concurrent releases, as bulk writes, because the server's work per request limits the
 * rate. A batch decides only grants of free locks and releases of live claims; {@link MongoBackend} repeats any other
 * call alone.
 */
final class CombiningBackend extends MongoBackend {
    /** The second batch is sent while the server flushes the first. */
    private static final int SENDERS = 2;

    /**
     * A held name fails in its batch, and is sent again after up to two writes. With twice the 32 acquires that can be
     * in flight ahead of it, it would have waited as long anyway.
     */
    private static final int MOST_ALONE = 64;

    /** Releases have no such second request, and are batched from an eighth of that number. */
    private static final int EARLY = 8;

    private static final int MOST_REFUSALS = 64;

    /** The error of a server whose {@code enableMajorityReadConcern} is off, which is possible before version 5.0. */
    private static final int NO_MAJORITY_READS = 148;

    private final AtomicInteger inProgress = new AtomicInteger();
    private final AtomicInteger acquiring = new AtomicInteger();
    private volatile int mostAlone;

    /** A refusal adds one and a grant subtracts two. Above half the maximum, most recent acquires were refused. */
    private final AtomicInteger refusals = new AtomicInteger();

    /**
     * From a transient failure until no acquire is in progress. Acquires are then batched early too: alone, they cost the
     * server several times as much, and leave the batches too small a share of it.
     */
    private volatile boolean overloaded;

    private final Requests requests;
    private final BackendContext context;
    private final Combiner<Claim, Attempt> acquires;

    private final Combiner<Claim, Release> releases;

    private enum Release {
        ENDED_A_LIVE_CLAIM,
        ENDED_NOTHING,
        UNKNOWN
    }

    CombiningBackend(Requests requests, BackendContext context) {
        this(requests, context, MOST_ALONE);
    }

    CombiningBackend(Requests requests, BackendContext context, int mostAlone) {
        super(requests, context);
        this.mostAlone = mostAlone;
        this.requests = requests;
        this.context = context;
        String threads = "mortise-mongodb-batch";
        acquires = Combiner.ofAcquires(threads, SENDERS, context.callTimeout(), sender("acquire", this::acquireAll));
        releases = Combiner.ofReleases(threads, SENDERS, context.callTimeout(), sender("release", this::releaseAll));
    }

    /** {@code batch} gets each name once, and returns the results that it has decided. */
    private <R> Combiner.Sender<Claim, R> sender(
            String operation, BiFunction<MongoDatabase, List<Claim>, Map<Claim, R>> batch) {
        return (claims, deadline) -> {
            Set<String> names = new HashSet<>();
            List<Claim> sent =
                    claims.stream().filter(claim -> names.add(claim.name())).toList();
            Map<Claim, R> results = requests.send(
                    operation + " " + sent.size() + " locks at once",
                    deadline.end(),
                    database -> batch.apply(database, sent));
            return claims.stream()
                    .map(claim -> Optional.ofNullable(results.remove(claim)))
                    .toList();
        };
    }

    @Override
    public Attempt acquire(Claim claim, Duration patience) throws InterruptedException {
        Deadline deadline = Deadline.after(requests.deadline() - System.nanoTime());
        if (acquiring.getAndIncrement() == 0) {
            overloaded = false;
        }
        Attempt attempt;
        try {
            attempt = call(
                    acquires, mostAcquiresAlone(), "acquire", claim, deadline, () -> acquire(claim, deadline.end()));
        } finally {
            acquiring.decrementAndGet();
        }
        int change = attempt.grant().isPresent() ? -2 : 1;
        refusals.updateAndGet(before -> Math.max(0, Math.min(MOST_REFUSALS, before + change)));
        return attempt;
    }

    private int mostAcquiresAlone() {
        if (refusals.get() > MOST_REFUSALS / 2) {
            return Integer.MAX_VALUE;
        }
        return overloaded ? mostAlone / EARLY : mostAlone;
    }

    @Override
    public boolean release(Claim claim) {
        Release result = Uninterrupted.call(
                Duration.ofNanos(requests.deadline() - System.nanoTime()),
                deadline -> call(
                        releases,
                        mostAlone / EARLY,
                        "release",
                        claim,
                        deadline,
                        () -> release(claim, deadline.end()) ? Release.ENDED_A_LIVE_CLAIM : Release.ENDED_NOTHING));
        if (result == Release.UNKNOWN) {
            throw LockStoreException.transientFailure(
                    toString(),
                    "release " + claim + ": cannot tell whether the claim was still live",
                    "retry",
                    /* mayHaveTakenEffect= */ true,
                    null);
        }
        return result == Release.ENDED_A_LIVE_CLAIM;
    }

    private <R> R call(
            Combiner<Claim, R> combiner,
            int mostCalls,
            String operation,
            Claim claim,
            Deadline deadline,
            Combiner.Alone<R> alone)
            throws InterruptedException {
        try {
            return inProgress.incrementAndGet() <= mostCalls
                    ? alone.run()
                    : combiner.call(claim, 300 + claim.name().length(), deadline, alone);
        } catch (LockStoreException e) {
            overloaded = e.isTransient();
            throw e;
        } catch (StoreFailure e) {
            overloaded = true;
            throw e.getCause() instanceof LockStoreException ofTheBatch
                    ? ofTheBatch
                    : e.toException(toString(), operation + " " + Claim.printable(claim.name()));
        } finally {
            inProgress.decrementAndGet();
        }
    }

    /** The upsert of a lock that has an owner fails with a duplicate key. The read after the writes gets the tokens. */
    private Map<Claim, Attempt> acquireAll(MongoDatabase database, List<Claim> claims) {
        long since = context.nanoTime();
        List<Claim> failed = new ArrayList<>();
        write(
                database,
                claims,
                failed,
                claim -> new UpdateOneModel<>(
                        new Document("_id", claim.name()).append("owner", ""),
                        List.of(new Document("$set", Documents.newGrant(claim, lease(claim)))),
                        new UpdateOptions().upsert(true)));
        List<Claim> written =
                claims.stream().filter(claim -> !failed.contains(claim)).toList();
        Map<String, Document> live =
                written.isEmpty() ? Map.of() : read(database, written, Filters.expr(Documents.LIVE));
        Map<Claim, Attempt> granted = new HashMap<>();
        for (Claim claim : written) {
            Document lock = live.get(claim.name());
            if (lock != null && claim.owner().equals(lock.get("owner"))) {
                granted.put(
                        claim, Attempt.granted(claim.granted(lease(claim), Documents.number(lock, "token"), since)));
            }
        }
        return granted;
    }

    /** A bulk write only counts its matches, so each leaves the batch's id in the field {@code freed}. */
    private Map<Claim, Release> releaseAll(MongoDatabase database, List<Claim> claims) {
        long batch = Ids.uuid().getLeastSignificantBits();
        Bson unexpired = Filters.expr(op("$gte", "$until", NOW));
        Bson free =
                Updates.combine(Updates.set("owner", ""), Updates.currentDate("until"), Updates.set("freed", batch));
        int matched = write(
                database,
                claims,
                new ArrayList<>(),
                claim -> new UpdateOneModel<>(
                        Filters.and(Filters.eq(claim.name()), Filters.eq("owner", claim.owner()), unexpired), free));
        Set<String> freed = matched == claims.size()
                ? null
                : read(database, claims, Filters.eq("freed", batch)).keySet();
        Map<Claim, Release> results = new HashMap<>();
        for (Claim claim : claims) {
            if (freed == null || freed.contains(claim.name())) {
                results.put(claim, Release.ENDED_A_LIVE_CLAIM);
            } else if (freed.size() < matched) {
                results.put(claim, Release.UNKNOWN); // The next holder's release has replaced an id, or none was read.
            }
        }
        return results;
    }

    /** Returns how many documents matched, once a majority has the writes. Adds the claims whose writes failed. */
    private static int write(
            MongoDatabase database,
            List<Claim> claims,
            List<Claim> failed,
            Function<Claim, UpdateOneModel<Document>> update) {
        try {
            return Documents.in(database)
                    .bulkWrite(claims.stream().map(update).toList(), new BulkWriteOptions().ordered(false))
                    .getMatchedCount();
        } catch (MongoBulkWriteException e) {
            if (e.getWriteConcernError() != null) {
                throw new MongoException("no majority acknowledged the writes: " + e.getWriteConcernError(), e);
            }
            e.getWriteErrors().forEach(error -> failed.add(claims.get(error.getIndex())));
            return e.getWriteResult().getMatchedCount();
        }
    }

    /** Finds nothing without majority reads. The acquires are then repeated alone, and keep their tokens. */
    private Map<String, Document> read(MongoDatabase database, List<Claim> claims, Bson condition) {
        Map<String, Document> locks = new HashMap<>();
        try {
            Documents.in(database)
                    .withReadConcern(ReadConcern.MAJORITY)
                    .find(Filters.and(
                            Filters.in("_id", claims.stream().map(Claim::name).toList()), condition))
                    .hint(Documents.BY_NAME)
                    .batchSize(claims.size() + 1)
                    .forEach(lock -> locks.put(lock.getString("_id"), lock));
        } catch (MongoServerException e) {
            if (e.getCode() != NO_MAJORITY_READS) {
                throw e;
            }
            mostAlone = Integer.MAX_VALUE;
        }
        return locks;
    }

    @Override
    public void close() {
        super.close();
        acquires.close();
        releases.close();
    }
}
