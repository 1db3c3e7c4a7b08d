package dev.mortise.lock.mongodb;

import static com.mongodb.client.model.Filters.and;
import static com.mongodb.client.model.Filters.eq;
import static com.mongodb.client.model.Filters.gt;
import static com.mongodb.client.model.Filters.not;
import static com.mongodb.client.model.Filters.regex;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import com.mongodb.client.MongoClient;
import com.mongodb.client.MongoClients;
import com.mongodb.client.MongoCollection;
import com.mongodb.client.model.Updates;
import dev.mortise.lock.Certificates;
import dev.mortise.lock.Holds;
import dev.mortise.lock.Lease;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.LogLines;
import dev.mortise.lock.Ports;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.Renewal;
import dev.mortise.lock.tck.testing.CondaPrograms;
import dev.mortise.lock.tck.testing.ServerProcess;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.bson.Document;
import org.bson.conversions.Bson;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;
import org.junit.jupiter.api.io.TempDir;

/** What the kit cannot see: the stored documents, logins and the application's client. */
@Thorough
class MongoBackendTest {
    private static final Duration LONG = Duration.ofMinutes(2);

    @AutoClose
    private static final MongoServer SERVER = MongoServer.primary();

    private final MongoCollection<Document> documents = MongoStore.locksIn(SERVER);

    @AutoClose
    private final LockBackend backend = MongoLocks.over(
            SERVER.admin().getDatabase("mortise"), BackendContext.of(System::nanoTime, Duration.ofSeconds(30)));

    private Grant grant(String name) throws InterruptedException {
        return backend.acquire(Holds.claim(name, LONG), Duration.ZERO).grant().orElseThrow();
    }

    /** The fence of the manual. */
    private static long deposit(MongoCollection<Document> accounts, long token, Executable pause) throws Throwable {
        Bson mine = and(eq("a"), not(gt("token", token)));
        Document account = accounts.findOneAndUpdate(mine, Updates.set("token", token));
        pause.execute();
        int balance = account.getInteger("balance") + 10;
        long written = accounts.updateOne(mine, Updates.set("balance", balance)).getMatchedCount();
        return written;
    }

    @Test
    void aPausedHolderCannotOverwriteTheNextOnesDeposit() throws Throwable {
        MongoCollection<Document> accounts = SERVER.admin().getDatabase("bank").getCollection("accounts");
        accounts.insertOne(new Document("_id", "a").append("balance", 0));
        try (LockClient one = LockClient.connect(SERVER.uri());
                LockClient two = LockClient.connect(SERVER.uri())) {
            long written = deposit(accounts, one.lock("account").acquire().token(), () -> {
                documents.updateOne(
                        eq("account"), Updates.set("until", Instant.now().minusSeconds(1)));
                try (Lease next = two.lock("account").tryAcquire().orElseThrow()) {
                    assertThat(deposit(accounts, next.token(), () -> {})).isOne();
                    assertThat(deposit(accounts, next.token(), () -> {})).isOne();
                }
            });
            assertThat(written).isZero();
            assertThat(accounts.find().first()).containsEntry("balance", 20);
        }
    }

    @Test
    void textThatLooksLikeAnExpressionStaysText() throws Exception {
        Claim claim = Claim.of("$$ROOT.a", "$owner", LONG);
        Grant held = backend.acquire(claim, Duration.ZERO).grant().orElseThrow();
        assertThat(backend.release(Claim.of(claim.name(), "$$ROOT.owner", LONG)))
                .isFalse();
        assertThat(backend.renew(List.of(held)).live()).hasSize(1);
        assertThat(backend.holders("$$", 5).get("$$ROOT.a").owner()).isEqualTo("$owner");
        assertThat(backend.advance(claim, 0, 7)).isEmpty();
        assertThat(backend.advance(Claim.of(claim.name(), "$_id", LONG), 0, 8)).hasValue(7);
    }

    @Test
    void aRenewalDoesNotScanOtherLocks() throws Exception {
        List<Grant> own = new ArrayList<>();
        for (int i = 0; i < 200; i++) {
            own.add(grant("own-" + i + "-" + i));
        }
        Instant later = Instant.now().plus(Duration.ofHours(1));
        documents.insertMany(IntStream.range(0, 2000)
                .mapToObj(i -> new Document(Map.of("_id", "own-" + i, "owner", "other", "until", later)))
                .toList());
        try {
            long before = keysScanned();
            assertThat(backend.renew(own).live()).hasSize(200);
            assertThat(keysScanned() - before).isLessThan(1000);
        } finally {
            documents.deleteMany(regex("_id", "^own-"));
        }
    }

    private static long keysScanned() {
        return SERVER.command(new Document("serverStatus", 1))
                .getEmbedded(List.of("metrics", "queryExecutor", "scanned"), Number.class)
                .longValue();
    }

    @Test
    void oldLocksAreDeletedButMarksAndTokenOrderStay() throws Exception {
        Grant old = grant("old");
        backend.release(grant("recent").claim());
        backend.advance(old.claim(), 0, 5);
        documents.updateOne(eq("old"), Updates.set("until", Instant.now().minus(Duration.ofHours(25))));
        documents.updateOne(eq("recent"), Updates.set("until", Instant.now().minus(Duration.ofHours(23))));
        SERVER.command(new Document("setParameter", 1).append("ttlMonitorSleepSecs", 1));
        await().atMost(LONG).until(() -> documents.countDocuments(eq("old")) == 0);
        assertThat(documents.countDocuments(eq("recent"))).isOne();
        assertThat(grant("old").token()).isGreaterThan(old.token());
        assertThat(backend.advance(Holds.claim("old", LONG), -1, 1)).hasValue(5);
    }

    @Test
    void anOperatorsRetentionStaysAndCountsFromTheRelease() throws Exception {
        var database = SERVER.admin().getDatabase("brief");
        MongoLocks.over(database).close();
        database.runCommand(
                Document.parse("{collMod: 'mortise_locks', index: {keyPattern: {until: 1}, expireAfterSeconds: 1}}"));
        SERVER.command(new Document("setParameter", 1).append("ttlMonitorSleepSecs", 1));
        try (LockClient locks = LockClient.connect(SERVER.uri() + "/brief?lease=24h")) {
            Lease held = locks.lock("held").acquire();
            assertThat(locks.lock("released").acquire().release()).isTrue();
            await().atMost(LONG).until(() -> Documents.in(database).countDocuments(eq("released")) == 0);
            assertThat(held.release()).isTrue();
        }
    }

    @Test
    void anIndexThatCannotBeCreatedIsAWarning() {
        var database = SERVER.admin().getDatabase("conflict");
        Documents.in(database).createIndex(new Document("until", 1));
        try (LogLines log = new LogLines()) {
            MongoLocks.over(database).close();
            assertThat(log.containing("create the TTL index")).hasSize(1);
        }
    }

    @Test
    void theDriversOptionsAreAccepted() throws Exception {
        String options =
                "?appname=@billing@&retrywrites=true;wTimeoutMS=5&w=0&readPreferenceTags=&waitQueueTimeoutMS=1&replicaset=rs&w=0&maxStalenessSeconds=90"
                        + "&readPreferenceTags=dc:x&compressors=zlib,zstd&zlibCompressionLevel=1&serverMonitoringMode=poll&";
        try (LockClient locks = LockClient.connect(SERVER.uri() + options, Map.of("maxpoolsize", "9"))) {
            assertThat(locks.lock("options").acquire().release()).isTrue();
            assertThat(SERVER.command(Document.parse("{currentOp: 1, $all: true}"))
                            .toJson())
                    .contains("@billing@");
        }
    }

    @Test
    void tokensIncreaseWhileTheClockIsBehindTheLastOne() throws Exception {
        Grant first = grant("ahead");
        backend.release(first.claim());
        long ahead = first.token() + 3_600_000_000L;
        documents.updateOne(eq("ahead"), Updates.set("token", ahead));
        assertThat(grant("ahead").token()).isEqualTo(ahead + 1);
    }

    @Test
    void aLargeRenewalFindsEachEndedGrant() throws Exception {
        List<Grant> all = new ArrayList<>();
        for (int i = 0; i < 600; i++) {
            all.add(grant("many/" + i));
        }
        List<Grant> ended = List.of(all.get(0), all.get(249), all.get(599));
        ended.forEach(grant -> backend.release(grant.claim()));
        Renewal renewal = backend.renew(all);
        assertThat(renewal.ended()).isEqualTo(ended);
        assertThat(renewal.live()).hasSize(597);
    }

    @Test
    void anInterruptedThreadReleasesAndTheApplicationKeepsItsClient() throws Exception {
        Grant held = grant("interrupted");
        Thread.currentThread().interrupt();
        assertThat(backend.release(held.claim())).isTrue();
        assertThat(Thread.interrupted()).isTrue();
        backend.close();
        assertThatThrownBy(() -> grant("closed")).isInstanceOf(LockStoreException.class);
        assertThat(documents.countDocuments(eq("closed"))).isZero();
    }

    @Test
    void aStandaloneServerGrantsNothingBeforeItIsInTheJournal() {
        try (MongoServer standalone = new MongoServer();
                LockBackend locks = MongoLocks.over(standalone.admin().getDatabase("mortise"))) {
            standalone.command(
                    Document.parse("{configureFailPoint: 'pauseJournalFlusherBeforeFlush', mode: 'alwaysOn'}"));
            assertThatThrownBy(() -> locks.acquire(Holds.claim("a", LONG), Duration.ZERO))
                    .isInstanceOfSatisfying(
                            LockStoreException.class,
                            e -> assertThat(e.mayHaveTakenEffect()).isTrue());
            standalone.command(Document.parse("{configureFailPoint: 'pauseJournalFlusherBeforeFlush', mode: 'off'}"));
        }
    }

    @Test
    void anotherFormatAndAnUnreplicatedDatabaseAreRefused() {
        Documents.in(SERVER.admin().getDatabase("newer")).insertOne(new Document("_id", 0).append("format", 2));
        assertThatThrownBy(() -> LockClient.connect(SERVER.uri() + "/newer"))
                .hasMessageContaining("format 2, and this client 1");
        assertThatThrownBy(() -> LockClient.connect(SERVER.uri() + "/local")).hasMessageContaining("not replicated");
    }

    @Test
    void aRouterOfAShardedClusterIsRefused() {
        int port = Ports.free();
        try (MongoServer config = new MongoServer("--configsvr", "--replSet", "config");
                ServerProcess router = new ServerProcess()) {
            config.command(new Document("replSetInitiate", new Document()));
            router.start(
                    attempt -> new ProcessBuilder(
                            CondaPrograms.find("mongodb", "mongos"),
                            "--configdb=config/127.0.0.1:" + config.port(),
                            "--port=" + port,
                            "--bind_ip=127.0.0.1",
                            "--nounixsocket"),
                    ServerProcess.listensOn(port));
            assertThatThrownBy(() -> LockClient.connect("mongodb://127.0.0.1:" + port))
                    .hasMessageContaining("sharded clusters are not supported");
        }
    }

    @Test
    void aLoginNeedsReadWriteAndFollowsItsPasswordFile(@TempDir Path folder) throws Exception {
        try (MongoServer guarded = new MongoServer("--auth")) {
            guarded.command(Document.parse("{createUser: 'root', pwd: 'root', roles: ['root']}"));
            try (MongoClient root = MongoClients.create(guarded.uri().replace("//", "//root:root@"))) {
                var app = root.getDatabase("app");
                app.runCommand(Document.parse("{createUser: 'a@b', pwd: 'hunter2 +%/:é', roles: ['readWrite']}"));
                app.runCommand(Document.parse("{createUser: 'reader', pwd: 'hunter2', roles: ['read']}"));
                String uri = guarded.uri() + "/app";
                for (String user : List.of("a@b", "reader")) {
                    assertThatThrownBy(() -> LockClient.connect(uri, Map.of("user", user, "password", "hunter2")))
                            .hasMessageContaining("role readWrite")
                            .hasMessageNotContaining("hunter2")
                            .matches(e -> !((LockStoreException) e).isTransient());
                }

                Path file = Files.writeString(folder.resolve("password"), "hunter2 +%/:é");
                Map<String, String> options = Map.of("user", "a@b", "password-file", file.toString());
                try (LockClient locks = LockClient.connect(uri + "?maxIdleTimeMS=1", options)) {
                    Lease lease = locks.lock("held").acquire();
                    app.runCommand(Document.parse("{updateUser: 'a@b', pwd: 'rotated'}"));
                    Files.writeString(file, "rotated");
                    assertThat(locks.lock("free").tryAcquire(LONG)).isPresent();
                    assertThat(lease.release()).isTrue();
                }
            }
        }
    }

    @Test
    void tlsChecksTheCertificate(@TempDir Path folder) throws Exception {
        Certificates certificates = new Certificates(folder);
        Path identity = Files.writeString(
                folder.resolve("identity.pem"),
                Files.readString(certificates.pem("server")) + Files.readString(certificates.key("server")));
        try (MongoServer secure = new MongoServer(
                "--tlsMode=requireTLS",
                "--tlsCertificateKeyFile=" + identity,
                "--tlsCAFile=" + certificates.pem("ca"),
                "--tlsAllowConnectionsWithoutCertificates")) {
            assertThatThrownBy(() -> LockClient.connect(secure.uri() + "?tls=Yes", Map.of("call-timeout", "5s")))
                    .hasMessageContaining("PKIX");
        }
    }
}
