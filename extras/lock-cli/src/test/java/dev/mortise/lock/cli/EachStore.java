package dev.mortise.lock.cli;

import dev.mortise.lock.LockClient;
import dev.mortise.lock.etcd.EtcdServer;
import dev.mortise.lock.jdbc.MariaDbServer;
import dev.mortise.lock.jdbc.PostgresServer;
import dev.mortise.lock.mongodb.MongoServer;
import dev.mortise.lock.redis.RedisServer;
import dev.mortise.lock.redlock.RedlockLocks;
import dev.mortise.lock.zookeeper.ZooKeeperServer;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.AfterParameterizedClassInvocation;
import org.junit.jupiter.params.BeforeParameterizedClassInvocation;
import org.junit.jupiter.params.Parameter;

/** The base of a {@code @ParameterizedClass} that has two clients of each real store. */
abstract class EachStore {
    static final Deque<AutoCloseable> SERVERS = new ArrayDeque<>();
    static String uri = "";

    @Parameter
    String kind;

    final ExecutorService threads = Executors.newCachedThreadPool();
    final LockClient one = connect(Map.of());
    final LockClient two = connect(Map.of());

    private static <T extends AutoCloseable> T own(T server) {
        SERVERS.push(server);
        return server;
    }

    @BeforeParameterizedClassInvocation
    static void start(String kind, @TempDir Path folder) {
        uri = switch (kind) {
            case "mongodb" -> own(MongoServer.primary()).uri();
            case "redis" -> "redis://127.0.0.1:" + own(new RedisServer()).port();
            case "etcd" -> "etcd://127.0.0.1:" + own(new EtcdServer()).port();
            case "zookeeper" -> "zookeeper://" + own(new ZooKeeperServer()).connectString();
            case "postgresql", "postgresql-table" ->
                own(new PostgresServer()).url() + (kind.endsWith("table") ? "?strategy=table" : "");
            case "mariadb" -> own(new MariaDbServer()).url("test");
            case "mysql" -> own(MariaDbServer.mySql(Map.of())).url("test");
            case "h2" -> "jdbc:h2:file:" + folder.resolve("h2");
            case "sqlite" -> "jdbc:sqlite:" + folder.resolve("locks.db");
            default ->
                Stream.generate(() -> "127.0.0.1:" + own(new RedisServer()).port())
                        .limit(3)
                        .collect(Collectors.joining(",", "redlock://", ""));
        };
        if (kind.equals("redlock")) {
            RedlockLocks.initialise(uri, Map.of());
        }
    }

    @AfterParameterizedClassInvocation(injectArguments = false)
    static void stop() throws Exception {
        while (!SERVERS.isEmpty()) {
            SERVERS.pop().close();
        }
    }

    static Map<String, String> login() {
        return uri.matches("jdbc:(postgresql|mariadb|mysql):.*") ? Map.of("user", "test") : Map.of();
    }

    static LockClient connect(Map<String, String> options) {
        Map<String, String> all = new HashMap<>(login());
        all.putAll(options);
        return LockClient.connect(uri, all);
    }

    @AfterEach
    void close() {
        threads.shutdownNow();
        one.close();
        two.close();
    }
}
