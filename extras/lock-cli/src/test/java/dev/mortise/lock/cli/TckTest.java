package dev.mortise.lock.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.Certificates;
import dev.mortise.lock.InMemoryBackend;
import dev.mortise.lock.Ports;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.etcd.EtcdServer;
import dev.mortise.lock.jdbc.PostgresServer;
import dev.mortise.lock.redis.RedisServer;
import dev.mortise.lock.spi.Attempt;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.BackendProvider;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.Guarantees;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.Option;
import dev.mortise.lock.spi.Renewal;
import dev.mortise.lock.spi.StoreUri;
import dev.mortise.lock.zookeeper.ZooKeeperServer;
import java.io.File;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.KeyStore;
import java.security.cert.CertificateFactory;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.TimeUnit;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.ZooDefs;
import org.apache.zookeeper.ZooKeeper;
import org.apache.zookeeper.data.Stat;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/** Tests {@code mortise tck} on stores that hold other applications' data. */
@Execution(ExecutionMode.CONCURRENT)
@Thorough
class TckTest {
    private static final String SECRET = "sEsAmE-oPeN";

    private final Processes processes = new Processes();

    @TempDir
    private Path folder;

    @AfterEach
    void endAll() {
        processes.close();
    }

    private Mortise start(String... arguments) throws Exception {
        List<String> all = new ArrayList<>(List.of("tck", "--report", report().toString()));
        all.addAll(List.of(arguments));
        return Mortise.start(processes, folder, all.toArray(new String[0]));
    }

    private Path report() {
        return folder.resolve("report");
    }

    private static void awaitErr(Mortise run, String text) {
        await().atMost(Mortise.LONG).until(() -> {
            assertThat(run.process.isAlive() || run.err().contains(text))
                    .as("ended; said: " + run.out() + run.err())
                    .isTrue();
            return run.err().contains(text);
        });
    }

    /** Returns the contents of all keys that are neither the kit's nor shared by all names. */
    private static Map<String, Object> others(RedisServer server) {
        Map<String, Object> all = new TreeMap<>();
        for (String key : keys(server)) {
            if (!key.contains("tck-") && !key.endsWith("}:token")) {
                all.put(key, List.of(server.ask("DUMP", key), server.ask("PEXPIRETIME", key)));
            }
        }
        return all;
    }

    private static Set<String> keys(RedisServer server) {
        Set<String> keys = new TreeSet<>();
        ((List<?>) server.ask("KEYS", "*")).forEach(key -> keys.add(key.toString()));
        return keys;
    }

    /** No lock remains. Apart from the jobs' marks, there are only token counters and release records, which expire. */
    private static void assertNothingIsHeld(RedisServer server) {
        for (String key : keys(server)) {
            if (key.contains("tck-") && !key.endsWith("}:mark")) {
                assertThat(key).matches("mortise:\\{tck-.*}:(fence|released:.*)");
                assertThat((Long) server.ask("PTTL", key)).as(key).isNotEqualTo(-1L);
            }
        }
    }

    /** All rules hold on a shared Redis, other keys are unchanged, and no output shows the password. */
    @Test
    @Thorough("a second run of the kit on this store")
    void redisInUse() throws Exception {
        try (RedisServer server = new RedisServer("--appendonly", "yes")) {
            server.ask("ACL", "SETUSER", "app", "on", ">" + SECRET, "~*", "&*", "+@all");
            server.ask("SET", "n744", "somebody's");
            server.ask("SET", " ", "somebody's", "EX", "5000");
            server.ask("SET", "mortise:{n744}:lock", "1:30000:12:somebody", "PX", "900000");
            server.ask("SET", "mortise:{tic}:fence", "12");
            Map<String, Object> before = others(server);
            assertThat(before).hasSize(4);

            Mortise run = start("redis://app:" + SECRET + "@127.0.0.1:" + server.port(), "--scenarios", "4");
            Set<String> commands = new TreeSet<>();
            long end = System.nanoTime() + TimeUnit.MINUTES.toNanos(5);
            while (run.process.isAlive() && System.nanoTime() < end) {
                run.process.descendants().forEach(p -> {
                    try {
                        commands.add(Files.readString(Path.of("/proc/" + p.pid() + "/cmdline")));
                    } catch (IOException e) {
                        // The process has exited.
                    }
                });
                TimeUnit.MILLISECONDS.sleep(100);
            }
            assertThat(run.exit()).as(run.err() + run.out()).isZero();
            assertThat(run.out())
                    .startsWith("redis://127.0.0.1:" + server.port() + ": ")
                    .contains("rules hold, 0 broken", "not tested: ", "report.html and report.json")
                    .doesNotContain(SECRET);
            assertThat(run.err()).contains("mortise: ", "rule 1.1 holds").doesNotContain(SECRET);
            // Between fork and exec, a child still shows its parent's arguments.
            commands.removeIf(command -> command.contains(Main.class.getName()));
            assertThat(commands.toString()).contains("ClientProcess").doesNotContain(SECRET);
            assertThat(Files.readString(report().resolve("report.html")))
                    .contains("rules hold")
                    .doesNotContain(SECRET);
            assertThat(Files.readString(report().resolve("report.json")))
                    .contains("\"verdict\": \"passed\"")
                    .doesNotContain(SECRET);
            assertThat(others(server)).isEqualTo(before);
            assertNothingIsHeld(server);
            assertThat(Mortise.tmp(folder)).isEmptyDirectory();
        }
    }

    @Test
    void warningAboutTheDeploymentAppearsOnceInEachOutput() throws Exception {
        String warning = "keeps nothing over a restart";
        try (RedisServer server = new RedisServer("--appendonly", "no", "--save", "")) {
            String version = "Redis " + server.info("server").get("redis_version");
            Mortise run = start("redis://127.0.0.1:" + server.port(), "--replay", TURNS, "--no-processes");
            assertHolds(run);
            assertThat(run.err()).doesNotContain(warning);
            for (String output : List.of(
                    run.out(),
                    Files.readString(report().resolve("report.html")),
                    Files.readString(report().resolve("report.json")))) {
                assertThat(output)
                        .containsOnlyOnce(warning)
                        .containsSubsequence(warning, version, "LOW")
                        .doesNotContain("&#x2713;", "has no Faults");
            }
        }
    }

    /** Managed services often forbid CONFIG. */
    @Test
    @Thorough("report wording")
    void checkThatWasNotPermittedIsReported() throws Exception {
        try (RedisServer server = new RedisServer("--appendonly", "no")) {
            server.ask("ACL", "SETUSER", "default", "-config");
            Mortise run = start("redis://127.0.0.1:" + server.port(), "--replay", TURNS, "--no-processes");
            assertHolds(run);
            assertThat(run.out() + run.err()).containsOnlyOnce("may not ask for CONFIG");
        }
    }

    /** A trust store whose password is missing shows no certificate, so the client processes need both properties. */
    @Test
    void clientProcessesTrustTheCallersAuthority() throws Exception {
        Certificates certificates = new Certificates(folder);
        Path trustStore = folder.resolve("trusted.p12");
        try (InputStream in = Files.newInputStream(certificates.pem("ca"));
                OutputStream out = Files.newOutputStream(trustStore)) {
            KeyStore trusted = KeyStore.getInstance("PKCS12");
            trusted.load(null, null);
            trusted.setCertificateEntry(
                    "ca", CertificateFactory.getInstance("X.509").generateCertificate(in));
            trusted.store(out, SECRET.toCharArray());
        }
        String port = String.valueOf(Ports.free());
        try (RedisServer _ = new RedisServer(
                "--tls-port",
                port,
                "--tls-auth-clients",
                "no",
                "--tls-cert-file",
                certificates.pem("server").toString(),
                "--tls-key-file",
                certificates.key("server").toString())) {
            ProcessBuilder builder = Mortise.builder(
                    processes,
                    folder,
                    "tck",
                    "rediss://127.0.0.1:" + port,
                    "--report",
                    report().toString(),
                    "--replay",
                    TURNS);
            // The launcher gives JAVA_TOOL_OPTIONS this name.
            builder.environment()
                    .put(
                            "MORTISE_SAVED_JAVA_TOOL_OPTIONS",
                            "-Djavax.net.ssl.trustStore=" + trustStore + " -Djavax.net.ssl.trustStorePassword="
                                    + SECRET);
            assertHolds(Mortise.start(folder, builder));
            assertThat(Files.readString(report().resolve("report.html"))).doesNotContain(SECRET);
            assertThat(Files.readString(report().resolve("report.json"))).doesNotContain(SECRET);
        }
    }

    /** Ctrl-C ends the run and releases its locks. */
    @Test
    void interrupted() throws Exception {
        try (RedisServer server = new RedisServer("--appendonly", "no", "--save", "")) {
            Mortise run = start("redis://127.0.0.1:" + server.port(), "--no-processes", "--prefix", "tck-mine-");
            awaitErr(run, "scenarios");
            await().atMost(Mortise.LONG)
                    .until(() -> keys(server).stream().anyMatch(key -> key.matches("mortise:\\{tck-mine-.*}:lock")));
            Processes.signal("INT", run.pid());
            assertThat(run.exit()).as(run.err()).isEqualTo(130);
            assertThat(run.err())
                    .contains("interrupted by signal 2; all locks were released")
                    .containsOnlyOnce("keeps nothing over a restart");
            assertNothingIsHeld(server);
        }
    }

    /** A scenario with a paused holder that writes late, and a holder that is killed. */
    private static final String LATE = "acquire 0 a; read 0 a; stop 0 1200; acquire 1 a 2500; write 1 a; release 1 a;"
            + " write 0 a; acquire 2 a; kill 2; acquire 1 a 2500";

    /** A scenario without expiry, for stores with a long minimum lease. */
    private static final String TURNS =
            "acquire 0 a; read 0 a; acquire 1 a 300; release 0 a; acquire 1 a; read 1 a; write 1 a";

    private static void assertHolds(Mortise run) throws Exception {
        // The run starts a dozen JVMs, which is slow on a busy machine.
        assertThat(run.process.waitFor(5, TimeUnit.MINUTES))
                .as("ended; said: " + run.err())
                .isTrue();
        assertThat(run.exit()).as(run.err() + run.out()).isZero();
        assertThat(run.out())
                .contains(" rules hold, 0 broken, ")
                .containsPattern("server version: \\w+ \\d+\\.\\d+")
                .doesNotContain(SECRET);
        assertThat(run.err()).contains("rule 5.6 holds").doesNotContain(SECRET);
    }

    /** On a shared etcd, the kit leaves no keys and changes no others. */
    @Test
    @Thorough("a second run of the kit on this store")
    void etcdInUse() throws Exception {
        try (EtcdServer server = new EtcdServer()) {
            server.ctl("put", "somebody", "theirs");
            String before = server.ctl("get", "somebody", "-w", "json");
            // Client processes are off, because each would have to connect within 250 ms.
            assertHolds(start("etcd://127.0.0.1:" + server.port(), "--replay", TURNS, "--no-processes"));
            assertThat(version(server.ctl("get", "somebody", "-w", "json"))).isEqualTo(version(before));
            assertThat(server.ctl("get", "", "--prefix", "--keys-only").strip()).isEqualTo("somebody");
            // The etcd leases that were not revoked expire.
            await().atMost(Mortise.LONG).until(() -> server.leases() == 0);
        }
    }

    private static String version(String json) {
        return json.substring(json.indexOf("\"kvs\""));
    }

    /** On a shared ZooKeeper, the kit leaves only container nodes, which the servers remove. */
    @Test
    @Thorough("a second run of the kit on this store")
    void zooKeeperInUse() throws Exception {
        try (ZooKeeperServer server = new ZooKeeperServer("tickTime=400");
                ZooKeeper admin = new ZooKeeper(server.connectString(), 10_000, event -> {})) {
            await().until(() -> admin.getState().isConnected());
            admin.create("/somebody", new byte[] {1}, ZooDefs.Ids.OPEN_ACL_UNSAFE, CreateMode.PERSISTENT);
            Stat before = admin.exists("/somebody", false);
            assertHolds(start("zookeeper://" + server.connectString(), "--replay", TURNS));
            assertThat(admin.exists("/somebody", false)).isEqualTo(before);
            // No ephemeral node remains, so there is no claim or queue entry.
            assertThat(server.ask("dump")).contains("Sessions with Ephemerals (0)");
        }
    }

    private static List<String> query(PostgresServer server, String sql) throws SQLException {
        try (Connection admin = DriverManager.getConnection(server.url("app") + "?user=test");
                ResultSet rows = admin.createStatement().executeQuery(sql)) {
            List<String> all = new ArrayList<>();
            while (rows.next()) {
                all.add(rows.getString(1));
            }
            return all;
        }
    }

    /**
     * A shared PostgreSQL is both the store and the protected resource, and its fence rejects late writes. The fence's
     * tables are dropped even after a signal, and the kit leaves only rows without an owner.
     */
    @Test
    @Thorough("a second run of the kit on this store")
    void postgresInUse() throws Exception {
        try (PostgresServer server = new PostgresServer()) {
            server.sql(
                    "CREATE ROLE app LOGIN PASSWORD '" + SECRET + "'",
                    "CREATE ROLE poor LOGIN PASSWORD '" + SECRET + "'",
                    "CREATE DATABASE app OWNER app");
            String others = "SELECT string_agg(t::text, ' ') FROM mortise_lock t WHERE name NOT LIKE 'tck-%'";
            String schemas = "SELECT nspname FROM pg_namespace WHERE nspname NOT LIKE 'pg%' ORDER BY 1";
            assertThat(as("app", "run", "theirs", "--store", server.url("app"), "--", "true")
                            .exit())
                    .isZero();
            List<String> before = query(server, others);
            assertThat(before.get(0)).contains("theirs");

            // This user needs no password, because SCRAM in a new JVM can exceed a client process's timeout.
            assertHolds(tck("test", server, "--replay", LATE));
            assertThat(Files.readString(report().resolve("report.json")))
                    .contains("a table in " + server.url("app") + ", behind JdbcFence");
            assertPostgresIsClean(server, schemas);

            Mortise run = tck("test", server);
            await().atMost(Mortise.LONG)
                    .until(() -> !processes.alive("MORTISE_USER=test").isEmpty()
                            && query(server, schemas).size() > 2);
            awaitErr(run, "scenarios");
            Processes.signal("INT", run.pid());
            assertThat(run.exit()).as(run.err()).isEqualTo(130);
            assertPostgresIsClean(server, schemas);
            assertThat(query(server, others)).isEqualTo(before);

            // A user who may not create the tables gets an error before the run starts.
            Mortise poor = tck("poor", server);
            assertThat(poor.exit()).as(poor.err()).isEqualTo(69);
            assertThat(poor.err())
                    .contains("permission denied", "who may create a schema")
                    .hasLineCount(1)
                    .doesNotContain(SECRET);
        }
    }

    private static void assertPostgresIsClean(PostgresServer server, String schemas) throws SQLException {
        assertThat(query(server, schemas)).containsExactly("information_schema", "public");
        assertThat(query(server, "SELECT name FROM mortise_lock WHERE owner IS NOT NULL"))
                .isEmpty();
    }

    private Mortise as(String user, String... words) throws Exception {
        ProcessBuilder builder = Mortise.builder(processes, folder, words);
        builder.environment().put("MORTISE_USER", user);
        builder.environment().put("MORTISE_PASSWORD", SECRET);
        return Mortise.start(folder, builder);
    }

    private Mortise tck(String user, PostgresServer server, String... more) throws Exception {
        String url = server.url("app");
        List<String> words = new ArrayList<>(List.of("tck", url, "--fence", url));
        words.addAll(List.of("--report", report().toString()));
        words.addAll(List.of(more));
        return as(user, words.toArray(new String[0]));
    }

    /** A wrong backend whose release always returns true. */
    public static final class AlwaysReleases implements BackendProvider {
        private static final InMemoryBackend MEMORY = new InMemoryBackend();

        public AlwaysReleases() {}

        @Override
        public Map<String, Guarantees> schemes() {
            return Map.of("boasting", MEMORY.guarantees());
        }

        @Override
        public List<Option<?>> options() {
            return List.of();
        }

        @Override
        public LockBackend open(StoreUri uri, BackendContext context) {
            return new LockBackend() {
                @Override
                public Guarantees guarantees() {
                    return MEMORY.guarantees();
                }

                @Override
                public Attempt acquire(Claim claim, Duration patience) throws InterruptedException {
                    return MEMORY.acquire(claim, patience);
                }

                @Override
                public Renewal renew(Collection<Grant> grants) {
                    return MEMORY.renew(grants);
                }

                @Override
                public boolean release(Claim claim) {
                    MEMORY.release(claim);
                    return true;
                }

                @Override
                public Optional<Grant> adopt(Grant held, Claim heir) {
                    return MEMORY.adopt(held, heir);
                }

                @Override
                public void close() {}
            };
        }
    }

    /** A broken rule is printed with its details and sets the exit code. */
    @Test
    @Thorough("report wording")
    void broken() throws Exception {
        Path services = Files.createDirectories(folder.resolve("more/META-INF/services"));
        Files.writeString(services.resolve(BackendProvider.class.getName()), AlwaysReleases.class.getName());
        ProcessBuilder builder = Mortise.builder(
                processes,
                folder,
                "tck",
                "boasting://here",
                "--report",
                report().toString(),
                "--no-processes",
                "--scenarios",
                "0",
                "--quiet");
        int classPath = builder.command().indexOf("-cp") + 1;
        builder.command()
                .set(
                        classPath,
                        folder.resolve("more")
                                + File.pathSeparator
                                + builder.command().get(classPath));
        Mortise run = Mortise.start(folder, builder);
        assertThat(run.exit()).as(run.err()).isEqualTo(1);
        assertThat(run.out()).contains("rule 2.5: release MUST be idempotent", "look at:");
        assertThat(run.err()).isEmpty();
        assertThat(Files.readString(report().resolve("report.json"))).contains("\"verdict\": \"failed\"");
    }

    /** A run that cannot start prints one error line and writes no report. */
    @Test
    void refusals() throws Exception {
        assertRefused(64, "mortise tck URI");
        assertRefused(64, "no store for the scheme nosuch", "nosuch://here");
        assertRefused(
                64,
                "--scenarios must be a whole number from 0 to 1000000, not 'many'",
                "--scenarios",
                "many",
                "etcd://here");
        assertRefused(64, "replay must be a script", "--replay", "aquire 0 a", "etcd://here");
        assertRefused(64, "replay must be a script", "--replay", "acquire 7 a", "etcd://here");
        assertRefused(
                64, "cannot be combined with --no-processes", "--no-processes", "--fence", "jdbc:h2:/x", "etcd://here");
        assertRefused(64, "MORTISE_PASSWORD", "--fence", "jdbc:h2:/x;PASSWORD=" + SECRET, "etcd://here");
        assertRefused(64, "jdbc:postgresql:, jdbc:mariadb:", "--fence", "jdbc:oracle:thin:@x", "etcd://here");
        assertRefused(64, "prefix must be 1 to 24", "--prefix", "a b", "etcd://here");
        assertRefused(64, "unknown option colour", "-o", "colour=" + SECRET, "redis://127.0.0.1:1");
        assertRefused(69, "redis://127.0.0.1:1", "redis://127.0.0.1:1");
    }

    private void assertRefused(int code, String part, String... arguments) throws Exception {
        Mortise run = start(arguments);
        assertThat(run.exit()).as(run.err()).isEqualTo(code);
        assertThat(run.err()).contains(part).hasLineCount(1).doesNotContain(SECRET);
        assertThat(run.out()).isEmpty();
        assertThat(report()).doesNotExist();
    }
}
