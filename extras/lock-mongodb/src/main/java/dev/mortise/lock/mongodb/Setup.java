package dev.mortise.lock.mongodb;

import static dev.mortise.lock.mongodb.Documents.literal;
import static dev.mortise.lock.mongodb.Documents.number;
import static java.util.concurrent.TimeUnit.SECONDS;

import com.mongodb.CreateIndexCommitQuorum;
import com.mongodb.client.MongoCollection;
import com.mongodb.client.MongoDatabase;
import com.mongodb.client.model.CreateIndexOptions;
import com.mongodb.client.model.IndexModel;
import com.mongodb.client.model.IndexOptions;
import com.mongodb.client.model.Indexes;
import dev.mortise.lock.LockStoreException;
import java.lang.System.Logger;
import java.lang.System.Logger.Level;
import java.util.ArrayList;
import java.util.List;
import org.bson.Document;

/** The work at connect: checks the deployment and the format, and creates the index that deletes old locks. */
final class Setup {
    private static final Logger LOG = System.getLogger("dev.mortise.lock.mongodb");

    private final Requests requests;

    Setup(Requests requests) {
        this.requests = requests;
    }

    void run() {
        long deadline = requests.deadline();
        Document hello = requests.send("open", deadline, this::checkDeployment);
        // A member has no setName until its replica set is initiated.
        boolean replicated = hello.containsKey("setName") || hello.containsKey("isreplicaset");
        if (!replicated) {
            requests.toStandaloneServer();
        }
        Document initial = new Document("format", Documents.FORMAT);
        Document stored = requests.send(
                "open", deadline, database -> Documents.change(database, 0, initial, literal(false), initial));
        long format = number(stored, "format");
        require(
                format == Documents.FORMAT,
                "the locks have format " + format + ", and this client " + Documents.FORMAT,
                "upgrade the client");
        try {
            requests.send(
                    "create the TTL index", requests.deadline(), database -> index(Documents.in(database), replicated));
        } catch (LockStoreException e) {
            LOG.log(
                    Level.WARNING,
                    e.getMessage() + ". Locks work, but only that index deletes old ones. Connect again, or run"
                            + " db.mortise_locks.createIndex({until: 1}, {expireAfterSeconds: "
                            + Documents.RETENTION.toSeconds() + "})");
        }
    }

    /** Returns the server's description of itself. */
    private Document checkDeployment(MongoDatabase database) {
        require(!database.getName().equals("local"), "the database local is not replicated", "use another");
        Document hello = database.runCommand(new Document("hello", 1));
        require(!hello.get("msg", "").equals("isdbgrid"), "sharded clusters are not supported", "use a replica set");
        if (hello.containsKey("arbiters")) {
            LOG.log(
                    Level.WARNING,
                    requests + ": the replica set has an arbiter, which acknowledges no writes. Locks need a majority"
                            + " that does, so one stopped secondary can stop them all; replace the arbiter with a"
                            + " member that holds data");
        }
        return hello;
    }

    /** Returns the indexes created. An existing one stays as it is, because an operator may have set its retention. */
    private static List<String> index(MongoCollection<Document> locks, boolean replicated) {
        if (locks.listIndexes().into(new ArrayList<>()).stream()
                .anyMatch(index -> index.containsKey("expireAfterSeconds")
                        && index.get("key", Document.class).containsKey("until"))) {
            return List.of();
        }
        CreateIndexOptions build = new CreateIndexOptions();
        if (replicated) {
            build.commitQuorum(CreateIndexCommitQuorum.MAJORITY); // The default waits for every member.
        }
        IndexOptions expiry = new IndexOptions().expireAfter(Documents.RETENTION.toSeconds(), SECONDS);
        return locks.createIndexes(List.of(new IndexModel(Indexes.ascending("until"), expiry)), build);
    }

    private void require(boolean condition, String problem, String remedy) {
        if (!condition) {
            throw LockStoreException.permanentFailure(
                    requests.toString(), "open: " + problem, remedy, /* mayHaveTakenEffect= */ false, null);
        }
    }
}
