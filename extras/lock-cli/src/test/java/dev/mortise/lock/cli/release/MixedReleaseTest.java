package dev.mortise.lock.cli.release;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.mongodb.client.MongoCollection;
import com.mongodb.client.model.Filters;
import dev.mortise.lock.InCi;
import dev.mortise.lock.RealTime;
import dev.mortise.lock.ReleasedApi;
import dev.mortise.lock.TestLevel;
import dev.mortise.lock.etcd.EtcdServer;
import dev.mortise.lock.jdbc.H2Server;
import dev.mortise.lock.jdbc.MariaDbServer;
import dev.mortise.lock.jdbc.PostgresServer;
import dev.mortise.lock.mongodb.MongoServer;
import dev.mortise.lock.redis.RedisCluster;
import dev.mortise.lock.redis.RedisSentinels;
import dev.mortise.lock.redis.RedisServer;
import dev.mortise.lock.zookeeper.ZooKeeperServer;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;
import org.bson.Document;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.BeforeParameterizedClassInvocation;
import org.junit.jupiter.params.Parameter;
import org.junit.jupiter.params.ParameterizedClass;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/** Each release and the current build share each store, as they do during a rolling upgrade or a rollback. */
@RealTime
@InCi("the latest release beside this build")
@ParameterizedClass
@MethodSource("releases")
class MixedReleaseTest {
    /** Oldest first. */
    private static final List<String> RELEASES = List.of(
            "b0ef2bb",
            "da8d26c",
            "92c31e61",
            "76353c7f",
            "2d92a6c0",
            "21f916d5",
            "ebfc7d0b",
            "5113e53a",
            "bd01a0ae",
            "6ae288a5",
            "60194981",
            "e3466ced");

    enum Kind {
        SQLITE,
        H2,
        POSTGRES_TABLE,
        POSTGRES_ADVISORY,
        MARIADB_TABLE,
        MARIADB_ADVISORY,
        MYSQL_TABLE,
        MYSQL_ADVISORY,
        REDIS,
        REDIS_SENTINEL,
        REDIS_CLUSTER,
        REDLOCK,
        ETCD,
        ZOOKEEPER,
        MONGODB
    }

    /** One store for each module and each SQL strategy. */
    private static final Set<Kind> IN_CI = EnumSet.of(
            Kind.POSTGRES_ADVISORY,
            Kind.MARIADB_TABLE,
            Kind.REDIS,
            Kind.REDLOCK,
            Kind.ETCD,
            Kind.ZOOKEEPER,
            Kind.MONGODB);

    private static final Set<Kind> NEVER_TICKETS = EnumSet.of(Kind.REDLOCK, Kind.ZOOKEEPER);

    /** The first release issues no tickets on these. */
    private static final Set<Kind> LATER_TICKETS = EnumSet.of(Kind.POSTGRES_ADVISORY, Kind.MARIADB_ADVISORY, Kind.ETCD);

    private static final int APPENDS_PER_CLIENT = 320;

    /** MongoDB's client sends the first 64 concurrent calls alone. */
    private static final int BATCHED_ON_MONGODB = 160;

    @TempDir
    private static Path buildFolder;

    private static ReleasedBuild build;
    private static boolean sinceSecond;
    private static boolean sinceThird;
    private static boolean sinceFourth;
    private static boolean sinceFifth;

    @Parameter
    private String release;

    @TempDir
    private Path folder;

    private final List<AutoCloseable> servers = new ArrayList<>();

    @BeforeParameterizedClassInvocation
    static void buildTheRelease(String release) throws Exception {
        build = ReleasedBuild.in(buildFolder.resolve(release), release);
        sinceSecond = RELEASES.indexOf(release) >= 1;
        sinceThird = RELEASES.indexOf(release) >= 2;
        if (sinceThird) {
            build.compile(RecipeCommands.class);
        }
        sinceFourth = RELEASES.indexOf(release) >= 3;
        if (sinceFourth) {
            build.compile(FileCommands.class);
        }
        sinceFifth = RELEASES.indexOf(release) >= 4;
    }

    static Stream<String> releases() {
        return RELEASES.stream().skip(TestLevel.THOROUGH.isIncluded() ? 0 : RELEASES.size() - 1);
    }

    static Stream<Kind> kinds() {
        return Stream.of(Kind.values())
                .filter(kind -> sinceSecond || !kind.name().startsWith("MYSQL"))
                .filter(kind -> sinceThird || kind != Kind.MONGODB)
                .filter(kind -> TestLevel.MODULE.isIncluded() || IN_CI.contains(kind));
    }

    @AfterEach
    void stopServers() throws Exception {
        for (AutoCloseable server : servers) {
            server.close();
        }
    }

    @Test
    void theApiBaselinesIncludeTheRelease() throws IOException {
        List<Path> released;
        try (Stream<Path> files = Files.walk(build.sources(), 3)) {
            released = files.filter(file -> file.endsWith("public-api.txt")).toList();
        }
        assertThat(released).hasSize(sinceThird ? 12 : sinceSecond ? 11 : 7);
        for (Path file : released) {
            // Up to 1.3.0, the extras were in the root or in the folder integrations.
            String module = build.sources()
                    .relativize(file.getParent())
                    .toString()
                    .replaceFirst("^(integrations/|(?=lock-(cli|mongodb)$))", "extras/");
            Path baseline = Path.of("../..", module, "released-api.txt");
            assertThat(ReleasedApi.breaks(Files.readAllLines(file), Files.readAllLines(baseline)))
                    .as("%s against %s", baseline, release)
                    .isEmpty();
        }
    }

    @ParameterizedTest
    @MethodSource("kinds")
    void bothReleasesShareAStore(Kind kind) throws Exception {
        List<String> store = start(kind);
        boolean tickets = !NEVER_TICKETS.contains(kind) && (sinceSecond || !LATER_TICKETS.contains(kind));
        boolean database = store.get(0).startsWith("jdbc:");
        if (database && kind != Kind.SQLITE) {
            createReleasedTables(store.get(0));
        }

        // The release alone sets up the store, and exits.
        long stored;
        long detached = 0;
        String ticket = "";
        String reservation = "";
        try (ApplicationProcess old =
                released(kind == Kind.REDLOCK ? List.of(store.get(0), "initialise=true") : store)) {
            assertThat(Path.of(old.call("library"))).startsWith(build.sources());
            stored = old.number("acquire stored");
            assertThat(old.call("release stored")).isEqualTo("true");
            if (database) {
                assertThat(old.call("fence resource 100")).isEqualTo("accepted");
            }
            if (sinceFourth) {
                assertThat(old.call("file 100 " + folder.resolve("stored"))).isEqualTo("[100]");
            }
            if (sinceSecond) {
                assertThat(old.call("slot job 1000")).isEqualTo("true");
            }
            if (tickets) {
                detached = old.number(sinceSecond ? "reserve cart" : "acquire cart");
                ticket = old.call("detach cart");
            }
            if (tickets && sinceThird) {
                reservation = old.call("offer trip");
                assertThat(old.call("once old-event")).isEqualTo("RAN");
            }
        }

        try (ApplicationProcess current = new ApplicationProcess(build.currentClassPath(), store, folder)) {
            assertThat(Path.of(current.call("library"))).startsWith(Path.of("../../lock-api"));
            assertThat(current.number("try stored 0")).isGreaterThan(stored);
            long adopted = tickets ? adopts(current, ticket, detached) : 0;
            try (ApplicationProcess old = released(store)) {
                if (tickets) {
                    assertThat(old.call("adopt cart " + ticket))
                            .as("a used ticket")
                            .isEqualTo("refused");
                    adopts(old, current.call("detach cart"), adopted);
                    long reserved = current.number("reserve seat");
                    assertThat(old.number("adopt seat " + current.call("detach seat")))
                            .as("a ticket with a deadline")
                            .isGreaterThan(reserved);
                } else if (!NEVER_TICKETS.contains(kind)) {
                    waitsThroughAHandover(old, current);
                }
                if (sinceSecond) {
                    shareAJob(old, current);
                }
                if (tickets) {
                    respectsNewOwnerIds(old, current);
                }
                if (tickets && sinceThird) {
                    assertThat(current.call("complete " + reservation)).isEqualTo("DONE");
                    assertThat(current.call("once old-event")).isEqualTo("ALREADY_DONE");
                    assertThat(current.call("once new-event")).isEqualTo("RAN");
                    assertThat(old.call("once new-event")).isEqualTo("ALREADY_DONE");
                }
                if (sinceThird) {
                    for (MixedRecipes recipes :
                            List.of(new MixedRecipes(old, current), new MixedRecipes(current, old))) {
                        recipes.sharePermits();
                        recipes.shareASharedLock();
                        if (tickets) {
                            recipes.shareReservations();
                        }
                        if (tickets && sinceFourth) {
                            recipes.seeAReservationThatIsOpening();
                        }
                    }
                }
                excludes(old, current);
                excludes(current, old);
                contend(old, current, kind == Kind.MONGODB ? BATCHED_ON_MONGODB : 16);
                if (kind == Kind.MONGODB) {
                    followsBatchedReleases(current, old, "current");
                }
                if (kind == Kind.MONGODB && sinceFifth) {
                    followsBatchedReleases(old, current, "old");
                }
                if (database) {
                    shareTheFence(old, current);
                }
                if (sinceFourth) {
                    shareAFile(old, current, folder.resolve("stored"));
                    assertThat(current.call("file 100 " + folder.resolve("new")))
                            .isEqualTo("[100]");
                    shareAFile(current, old, folder.resolve("new"));
                }
                if (sinceFourth && kind.name().matches("(MARIADB|MYSQL)_.*")) {
                    detectsARepeatedWrite(old, current);
                    detectsARepeatedWrite(current, old);
                }
                if (database && kind != Kind.SQLITE) {
                    excludesInATransaction(old, current);
                    excludesInATransaction(current, old);
                }
            }
        }
    }

    private static long adopts(ApplicationProcess heir, String ticket, long previousToken) throws IOException {
        assertThat(heir.call("try cart 0")).as("a detached lock").isEqualTo("refused");
        long token = heir.number("adopt cart " + ticket);
        assertThat(token).isGreaterThan(previousToken);
        return token;
    }

    /** The release has no hand-over on this store, but must respect one. */
    private static void waitsThroughAHandover(ApplicationProcess old, ApplicationProcess current) throws IOException {
        long reserved = current.number("reserve cart");
        String ticket = current.call("detach cart");
        assertThat(old.call("try cart 200")).isEqualTo("refused");
        old.send("acquire cart");
        long adopted = adopts(current, ticket, reserved);
        adopted = adopts(current, current.call("detach cart"), adopted);
        assertThat(current.call("release cart")).isEqualTo("true");
        assertThat(Long.parseLong(old.response())).isGreaterThan(adopted);
    }

    /** The release must not mistake a claim that a process relies on for a ticket, which its break frees at once. */
    private static void respectsNewOwnerIds(ApplicationProcess old, ApplicationProcess current) throws IOException {
        assertThat(current.call("book booked")).isEqualTo("booked");
        assertThat(current.number("fixed fixed")).isPositive();
        assertThat(current.number("acquire broken")).isPositive();
        assertThat(current.call("break broken")).startsWith("Optional[PT");
        assertThat(old.call("try booked 0")).isEqualTo("refused");
        for (String name : List.of("fixed", "broken")) {
            if (sinceSecond) {
                assertThat(old.call("break " + name)).startsWith("Optional[PT");
            }
            assertThat(old.call("try " + name + " 0")).as(name).isEqualTo("refused");
        }
    }

    private static void shareAJob(ApplicationProcess old, ApplicationProcess current) throws IOException {
        assertThat(current.call("slot job 1000")).as("the stored slot").isEqualTo("false");
        assertThat(current.call("slot job 2000")).isEqualTo("true");
        assertThat(old.call("slot job 2000")).isEqualTo("false");
        assertThat(old.call("slot job 3000")).isEqualTo("true");
    }

    private static void excludes(ApplicationProcess holder, ApplicationProcess rival) throws IOException {
        long token = holder.number("acquire shared");
        assertThat(rival.call("try shared 0")).isEqualTo("refused");
        assertThat(rival.call("try shared 200")).isEqualTo("refused");
        assertThat(rival.number("holder shared")).isEqualTo(token);
        rival.send("acquire shared");
        assertThat(holder.call("release shared")).isEqualTo("true");
        assertThat(Long.parseLong(rival.response())).isGreaterThan(token);
        assertThat(rival.call("release shared")).isEqualTo("true");
    }

    /** Several names at once, so that the clients also combine their calls. */
    private void contend(ApplicationProcess old, ApplicationProcess current, int names) throws IOException {
        List<Path> tokens = tokenFiles("name", names);
        Path files = tokens.get(0).getParent();
        int rounds = APPENDS_PER_CLIENT / names;
        old.send("append " + rounds + " " + files);
        current.send("append " + rounds + " " + files);
        assertThat(List.of(old.response(), current.response())).containsOnly(String.valueOf(rounds));
        for (Path file : tokens) {
            assertThat(tokensIn(file))
                    .hasSize(2 * rounds)
                    .doesNotHaveDuplicates()
                    .isSorted();
        }
    }

    /** A batch of releases leaves the field {@code freed} in its documents. */
    private void followsBatchedReleases(ApplicationProcess first, ApplicationProcess next, String prefix)
            throws IOException {
        List<Path> tokens = tokenFiles(prefix, BATCHED_ON_MONGODB);
        String append = "append 1 " + tokens.get(0).getParent();
        MongoCollection<Document> locks =
                ((MongoServer) servers.get(0)).admin().getDatabase("mortise").getCollection("mortise_locks");
        await().atMost(Duration.ofMinutes(2)).until(() -> {
            first.call(append);
            return locks.countDocuments(Filters.and(Filters.regex("_id", "^" + prefix), Filters.exists("freed"))) > 0;
        });
        int runs = tokensIn(tokens.get(0)).size();

        next.call(append);
        first.call(append);

        for (Path file : tokens) {
            assertThat(tokensIn(file)).hasSize(runs + 2).doesNotHaveDuplicates().isSorted();
        }
    }

    private List<Path> tokenFiles(String prefix, int count) throws IOException {
        Path files = Files.createDirectory(folder.resolve(prefix + "-tokens"));
        List<Path> tokens = new ArrayList<>();
        for (int i = 0; i < count; i++) {
            tokens.add(Files.createFile(files.resolve(prefix + "-" + i)));
        }
        return tokens;
    }

    private static List<Long> tokensIn(Path file) throws IOException {
        return Files.readAllLines(file).stream().map(Long::valueOf).toList();
    }

    private static void shareTheFence(ApplicationProcess old, ApplicationProcess current) throws IOException {
        assertThat(current.call("fence resource 99")).isEqualTo("stale 100");
        assertThat(current.call("fence resource 101")).isEqualTo("accepted");
        assertThat(old.call("fence resource 100")).isEqualTo("stale 101");
    }

    /** The creator has written the file with token 100. */
    private static void shareAFile(ApplicationProcess creator, ApplicationProcess other, Path file) throws IOException {
        assertThat(other.call("file 99 " + file)).isEqualTo("stale");
        assertThat(other.call("file 101 " + file)).isEqualTo("[100][101]");
        assertThat(creator.call("file 100 " + file)).isEqualTo("stale");
        assertThat(creator.call("file 102 " + file)).isEqualTo("[100][101][102]");
    }

    /** A second write with the same token changes only the row {@code NAME repeats}. */
    private static void detectsARepeatedWrite(ApplicationProcess writer, ApplicationProcess next) throws IOException {
        assertThat(writer.call("fence repeated 100")).isEqualTo("accepted");
        next.call("snapshot");
        assertThat(writer.call("fence repeated 100")).isEqualTo("accepted");
        assertThat(next.call("check repeated 101")).isEqualTo("conflict");
        next.call("snapshot");
        assertThat(next.call("check repeated 101")).isEqualTo("accepted");
    }

    private static void excludesInATransaction(ApplicationProcess holder, ApplicationProcess rival) throws IOException {
        assertThat(holder.call("begin migration")).isEqualTo("true");
        assertThat(rival.call("begin migration")).isEqualTo("false");
        holder.call("commit");
        rival.call("commit");
    }

    /** Runs the release's DDL file, as an administrator would. */
    private static void createReleasedTables(String url) throws IOException, SQLException {
        String ddl = Files.readString(build.sources()
                .resolve("lock-jdbc/src/main/resources/dev/mortise/lock/jdbc/" + url.split(":", 3)[1] + ".sql"));
        try (Connection connection = DriverManager.getConnection(url, "test", "");
                Statement statement = connection.createStatement()) {
            for (String sql : ddl.replaceAll("--.*", "").split(";", -1)) {
                if (!sql.isBlank()) {
                    statement.execute(sql);
                }
            }
        }
    }

    private ApplicationProcess released(List<String> store) throws IOException {
        return new ApplicationProcess(build.releasedClassPath(), store, folder);
    }

    /** Starts the servers, and returns the URI and the options. */
    private List<String> start(Kind kind) {
        String strategy = kind.name().endsWith("TABLE") ? "strategy=table" : "strategy=advisory";
        return switch (kind) {
            case SQLITE -> List.of("jdbc:sqlite:" + folder.resolve("locks.db"));
            case H2 ->
                List.of("jdbc:h2:tcp://127.0.0.1:" + own(new H2Server(Map.of())).port() + "/locks", "user=test");
            case POSTGRES_TABLE, POSTGRES_ADVISORY ->
                List.of(own(new PostgresServer()).url(), "user=test", strategy);
            case MARIADB_TABLE, MARIADB_ADVISORY ->
                List.of(own(new MariaDbServer()).url("test"), "user=test", strategy);
            case MYSQL_TABLE, MYSQL_ADVISORY ->
                List.of(own(MariaDbServer.mySql(Map.of())).url("test"), "user=test", strategy);
            case REDIS -> List.of("redis://" + redis());
            case REDIS_SENTINEL ->
                List.of(own(new RedisSentinels(1, null, null)).uri().orElseThrow());
            case REDIS_CLUSTER -> List.of(own(new RedisCluster()).uri().orElseThrow());
            case REDLOCK -> List.of("redlock://" + redis() + "," + redis() + "," + redis());
            // Hundreds of threads call at once, so this has nearly the longest timeout that the default lease allows.
            case MONGODB -> List.of(own(MongoServer.primary()).uri(), "call-timeout=7s");
            case ETCD -> List.of("etcd://127.0.0.1:" + own(new EtcdServer()).port());
            case ZOOKEEPER ->
                List.of("zookeeper://" + own(new ZooKeeperServer()).connectString() + "/app");
        };
    }

    private String redis() {
        return "127.0.0.1:" + own(new RedisServer()).port();
    }

    private <T extends AutoCloseable> T own(T server) {
        servers.add(server);
        return server;
    }
}
