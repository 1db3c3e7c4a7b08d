package dev.mortise.lock.mongodb;

import static java.util.stream.Collectors.joining;

import com.mongodb.MongoException;
import com.mongodb.WriteConcern;
import dev.mortise.lock.tck.TcpProxy;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.bson.Document;
import org.bson.types.ObjectId;

/**
 * Three members, each behind a proxy for its clients. They keep the default election timeout of 10 s, so a partitioned
 * primary goes on accepting writes for a while after {@link #elect} has replaced it.
 */
final class ReplicaSet implements AutoCloseable {
    final List<MongoServer> members = new ArrayList<>();
    final List<TcpProxy> proxies = new ArrayList<>();

    private final List<MemberAddress> addresses = new ArrayList<>();

    /** The port of the member that is partitioned from the others, or 0. */
    volatile int partitioned;

    ReplicaSet() throws IOException {
        List<Document> configured = new ArrayList<>();
        for (int i = 0; i < 3; i++) {
            // By default, nearly every write is replicated by itself, for which three members need more than two cores
            // under load.
            MongoServer member = new MongoServer(
                    "--replSet",
                    "rs",
                    "--oplogSize",
                    "200",
                    "--setParameter=oplogFetcherUsesExhaust=false",
                    "--setParameter=oplogBatchDelayMillis=20",
                    "--setParameter=replWriterThreadCount=1");
            members.add(member);
            proxies.add(new TcpProxy(member.port()));
            addresses.add(new MemberAddress(
                    member.port(),
                    proxies.get(i).port(),
                    source -> source == member.port() || (partitioned != source && partitioned != member.port())));
            configured.add(
                    new Document("_id", i).append("host", addresses.get(i).host()));
        }
        Document settings = Document.parse("{heartbeatIntervalMillis: 200, catchUpTimeoutMillis: 300}");
        members.get(0)
                .command(new Document(
                        "replSetInitiate",
                        new Document("_id", "rs").append("members", configured).append("settings", settings)));
        elect(members);
    }

    String uri() {
        return addresses.stream().map(MemberAddress::host).collect(joining(",", "mongodb://", ""));
    }

    /** Returns a primary among these members once all of them replicate from it. Calls an election if necessary. */
    MongoServer elect(List<MongoServer> among) {
        MongoServer[] primary = new MongoServer[1];
        among.get(0).process.await(() -> {
            primary[0] = among.stream().filter(MongoServer::isPrimary).findAny().orElse(null);
            if (primary[0] == null) {
                stepUp(among);
                return false;
            }
            return primary[0]
                    .admin()
                    .getDatabase("test")
                    .getCollection("health")
                    .withWriteConcern(new WriteConcern(among.size()))
                    .withTimeout(2, TimeUnit.SECONDS)
                    .insertOne(new Document("_id", new ObjectId()))
                    .wasAcknowledged();
        });
        return primary[0];
    }

    private static void stepUp(List<MongoServer> among) {
        // A member that has won an election is not writable until it has caught up.
        if (among.stream()
                .anyMatch(member -> member.command(new Document("replSetGetStatus", 1))
                        .get("myState")
                        .equals(1))) {
            return;
        }
        for (MongoServer member : among) {
            try {
                member.command(new Document("replSetStepUp", 1));
                return;
            } catch (MongoException e) {
                // This member is behind, or not ready.
            }
        }
    }

    MongoServer primary() {
        return elect(members);
    }

    List<MongoServer> except(MongoServer member) {
        return members.stream().filter(other -> other != member).toList();
    }

    @Override
    public void close() throws IOException {
        for (MemberAddress address : addresses) {
            address.close();
        }
        proxies.forEach(TcpProxy::close);
        members.forEach(MongoServer::close);
    }
}
