package dev.mortise.lock.mongodb;

import com.mongodb.client.MongoCollection;
import com.mongodb.client.MongoDatabase;
import com.mongodb.client.model.Filters;
import com.mongodb.client.model.FindOneAndUpdateOptions;
import com.mongodb.client.model.ReturnDocument;
import com.mongodb.client.model.Updates;
import dev.mortise.lock.spi.Claim;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.bson.Document;
import org.bson.conversions.Bson;

/**
 * The stored format, and the expressions that the server evaluates on it. A lock is {@code {_id: name, owner, token,
 * lease, until}}, and a mark is {@code {_id: {mark: name}, owner, mark}}.
 */
final class Documents {
    static final int FORMAT = 1;

    /** How long the server keeps an expired lock. Tokens increase as long as no clock goes back by that much. */
    static final Duration RETENTION = Duration.ofDays(1);

    /** The server's clock. It is rounded down to milliseconds, so a lease includes its last one. */
    static final String NOW = "$$NOW";

    static final Document FREE = new Document(Map.of("owner", "", "token", 0L, "lease", 0L, "until", NOW));
    static final Document LIVE = op("$and", op("$ne", "$owner", ""), op("$gte", "$until", NOW));

    /** The hint for a query of many names. The server could otherwise scan all live locks, by the index on {@code until}. */
    static final Document BY_NAME = new Document("_id", 1);

    private Documents() {}

    static MongoCollection<Document> in(MongoDatabase database) {
        return database.getCollection("mortise_locks");
    }

    static Document op(String operator, Object... arguments) {
        return new Document(operator, List.of(arguments));
    }

    /** The server would read a user's text as a field name if it started with a dollar sign. */
    static Document literal(Object value) {
        return new Document("$literal", value);
    }

    static Document ownedBy(Claim claim) {
        return op("$eq", "$owner", literal(claim.owner()));
    }

    /** The fields that give a lock to this claim. A repeated request keeps its token, and never shortens its lease. */
    static Document grantTo(Claim claim, Duration lease) {
        long millis = lease.toMillis();
        Document until = op("$add", NOW, millis);
        return op(
                "$cond",
                op("$and", ownedBy(claim), op("$gte", "$until", NOW)),
                new Document("lease", op("$max", "$lease", millis)).append("until", op("$max", "$until", until)),
                newGrant(claim, lease));
    }

    static Document newGrant(Claim claim, Duration lease) {
        Document micros = op("$multiply", op("$toLong", NOW), 1000);
        return new Document("owner", literal(claim.owner()))
                .append("lease", lease.toMillis())
                .append("until", op("$add", NOW, lease.toMillis()))
                .append("token", op("$max", op("$add", "$token", 1), micros));
    }

    /**
     * Atomically sets these fields if the condition holds, and returns the document. Its field {@code changed} has the
     * condition's value, and {@code at} the server's time.
     *
     * <p>Writing {@code at} makes even a refusal or a read wait for a majority, so a deposed primary cannot answer from
     * its stale copy. If the driver retries, the server returns the result of the first attempt.
     *
     * @param initial the fields of a document that does not exist yet
     */
    static Document change(MongoDatabase database, Object id, Document initial, Object condition, Document fields) {
        return Objects.requireNonNull(in(database)
                .findOneAndUpdate(
                        Filters.eq(id),
                        List.of(
                                new Document("$replaceWith", op("$mergeObjects", initial, "$$ROOT")),
                                new Document("$set", new Document("changed", condition).append("at", NOW)),
                                new Document(
                                        "$replaceWith",
                                        op("$cond", "$changed", op("$mergeObjects", "$$ROOT", fields), "$$ROOT"))),
                        new FindOneAndUpdateOptions().upsert(true).returnDocument(ReturnDocument.AFTER)));
    }

    /** The usual release, without the cost of a pipeline. It resets {@code until}, from which the retention counts. */
    static boolean freeIfLive(MongoDatabase database, Claim claim) {
        Bson live = Filters.and(
                Filters.eq(claim.name()), Filters.eq("owner", claim.owner()), Filters.expr(op("$gte", "$until", NOW)));
        Bson free = Updates.combine(Updates.set("owner", ""), Updates.currentDate("until"));
        return in(database).updateOne(live, free).getMatchedCount() == 1;
    }

    /**
     * The remaining lease; negative if it has expired. The result is capped at the lease, because a request that was
     * blocked at the server keeps its earlier time in {@code at}, while another may have written {@code until} since.
     */
    static Duration rest(Document lock) {
        long rest = lock.getDate("until").toInstant().toEpochMilli()
                - lock.getDate("at").toInstant().toEpochMilli();
        return Duration.ofMillis(Math.min(rest, number(lock, "lease")));
    }

    static long number(Document document, String field) {
        return document.get(field, Number.class).longValue();
    }
}
