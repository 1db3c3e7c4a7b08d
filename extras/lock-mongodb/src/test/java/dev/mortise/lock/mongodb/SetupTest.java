package dev.mortise.lock.mongodb;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.mortise.lock.LockClient;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.LogLines;
import dev.mortise.lock.Thorough;
import java.util.List;
import org.bson.Document;
import org.junit.jupiter.api.Test;

@Thorough("starts replica sets; availability, not safety")
class SetupTest {
    @Test
    void theFirstAndLaterClientsConnectWhileAMemberIsDown() throws Exception {
        try (ReplicaSet set = new ReplicaSet();
                LogLines log = new LogLines()) {
            MongoServer down = set.except(set.primary()).get(0);
            down.process.kill();
            MongoServer primary = set.elect(set.except(down));
            for (int i = 0; i < 2; i++) {
                try (LockClient locks = LockClient.connect(set.uri() + "?call-timeout=10s&lease=40s")) {
                    assertThat(locks.lock("a").acquire().release()).isTrue();
                }
            }
            assertThat(MongoStore.locksIn(primary).listIndexes())
                    .anyMatch(index -> index.containsKey("expireAfterSeconds"));
            assertThat(log.containing("TTL index")).isEmpty();
            assertThat(log.containing("arbiter")).isEmpty();
        }
    }

    @Test
    void anArbiterIsReportedEvenIfItKeepsTheClientFromConnecting() {
        try (MongoServer primary = new MongoServer("--replSet", "rs");
                MongoServer secondary = new MongoServer("--replSet", "rs");
                MongoServer arbiter = new MongoServer("--replSet", "rs");
                LogLines log = new LogLines()) {
            List<Document> members = List.of(
                    member(0, primary),
                    member(1, secondary).append("priority", 0),
                    member(2, arbiter).append("arbiterOnly", true));
            primary.command(new Document("replSetInitiate", new Document("_id", "rs").append("members", members)));
            primary.process.await(primary::isPrimary);
            LockClient.connect(primary.uri() + "?call-timeout=30s&lease=2m").close();
            assertThat(log.containing("has an arbiter")).hasSize(1);

            secondary.process.kill();
            assertThatThrownBy(() -> LockClient.connect(primary.uri() + "?call-timeout=3s"))
                    .isInstanceOf(LockStoreException.class);
            assertThat(log.containing("has an arbiter")).hasSize(2);
        }
    }

    private static Document member(int id, MongoServer server) {
        return new Document("_id", id).append("host", "127.0.0.1:" + server.port());
    }
}
