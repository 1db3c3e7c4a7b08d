package dev.mortise.lock.bench;

import com.mongodb.client.MongoDatabase;
import com.mongodb.client.model.IndexOptions;
import dev.mortise.lock.etcd.EtcdServer;
import dev.mortise.lock.jdbc.H2Server;
import dev.mortise.lock.jdbc.MariaDbServer;
import dev.mortise.lock.jdbc.PostgresServer;
import dev.mortise.lock.mongodb.MongoServer;
import dev.mortise.lock.redis.RedisServer;
import dev.mortise.lock.redlock.RedlockLocks;
import dev.mortise.lock.zookeeper.ZooKeeperServer;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.ResultSet;
import java.sql.Statement;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.bson.Document;
import org.springframework.util.FileSystemUtils;

/** The stores of the endurance scenario. Each keeps a released name for at most 30 s, plus its own cleanup interval. */
enum EnduranceStore {
    REDIS,
    REDLOCK,
    ETCD,
    ZOOKEEPER,
    POSTGRES,
    MARIADB,
    MYSQL,
    H2,
    SQLITE,
    MONGODB;

    /** What one server stores: its keys, nodes, rows or documents, and their bytes as it reports them. */
    record Size(long records, long bytes) {}

    /** A running store, with the options of each of its clients. */
    record Running(String uri, List<Map<String, String>> clients, Callable<Size> size, Runnable stop) {
        Running(String uri, Callable<Size> size, Runnable stop) {
            this(uri, List.of(Map.of(), Map.of()), size, stop);
        }
    }

    Running start() throws IOException {
        return switch (this) {
            case REDIS -> redis("redis://", 1);
            case REDLOCK -> {
                Running store = redis("redlock://", Tier.REDLOCK_SERVERS);
                RedlockLocks.initialise(store.uri(), Map.of());
                yield store;
            }
            case ETCD -> {
                EtcdServer server = new EtcdServer("--auto-compaction-retention=30s");
                yield new Running(
                        "etcd://127.0.0.1:" + server.port(),
                        () -> new Size(
                                metric(server, "etcd_debugging_mvcc_keys_total"),
                                metric(server, "etcd_mvcc_db_total_size_in_bytes")),
                        server::close);
            }
            case ZOOKEEPER -> {
                ZooKeeperServer server = new ZooKeeperServer("tickTime=2000");
                yield new Running(
                        "zookeeper://127.0.0.1:" + server.port(),
                        () -> new Size(
                                number(server.metrics(), "znode_count"),
                                number(server.metrics(), "approximate_data_size")),
                        server::close);
            }
            case POSTGRES -> {
                PostgresServer server = new PostgresServer("autovacuum=on");
                yield sql(
                        JdbcPeers.url(Tier.POSTGRES, server.port()),
                        "pg_total_relation_size('mortise_lock')",
                        server::close);
            }
            case MARIADB -> {
                MariaDbServer server = new MariaDbServer();
                yield sql(
                        JdbcPeers.url(Tier.MARIADB, server.port()), fileSize("innodb_sys_tablespaces"), server::close);
            }
            case MYSQL -> {
                MariaDbServer server = MariaDbServer.mySql(Map.of());
                yield sql(JdbcPeers.url(Tier.MYSQL, server.port()), fileSize("innodb_tablespaces"), server::close);
            }
            case H2 -> {
                H2Server server = new H2Server(Map.of());
                yield sql(
                        "jdbc:h2:tcp://127.0.0.1:" + server.port() + "/locks",
                        "DISK_SPACE_USED('mortise_lock')",
                        server::close);
            }
            case SQLITE -> {
                Path folder = Files.createTempDirectory("mortise-endurance");
                yield sql(
                        "jdbc:sqlite:" + folder.resolve("locks.db"),
                        "page_count * page_size FROM pragma_page_count, pragma_page_size",
                        () -> FileSystemUtils.deleteRecursively(folder.toFile()));
            }
            case MONGODB -> mongo();
        };
    }

    private static Running redis(String scheme, int count) {
        List<RedisServer> servers =
                Stream.generate(() -> new RedisServer()).limit(count).toList();
        RedisServer first = servers.get(0);
        return new Running(
                servers.stream().map(each -> "127.0.0.1:" + each.port()).collect(Collectors.joining(",", scheme, "")),
                () -> new Size((Long) first.ask("DBSIZE"), number(first.info("memory"), "used_memory")),
                () -> servers.forEach(RedisServer::close));
    }

    /** One client has the default strategy, and the other {@code table}. */
    private static Running sql(String url, String bytes, Runnable stop) {
        Callable<Size> size = () -> {
            try (Connection connection = DriverManager.getConnection(url);
                    Statement statement = connection.createStatement();
                    ResultSet row = statement.executeQuery("SELECT (SELECT count(*) FROM mortise_lock), " + bytes)) {
                row.next();
                return new Size(row.getLong(1), row.getLong(2));
            }
        };
        return new Running(
                url,
                List.of(Map.of("prune-after", "30s"), Map.of("prune-after", "30s", "strategy", "table")),
                size,
                stop);
    }

    private static String fileSize(String view) {
        return "file_size FROM information_schema." + view + " WHERE name = 'test/mortise_lock'";
    }

    private static Running mongo() {
        // By default the server keeps deleted documents for five minutes, and frees their pages every five minutes.
        MongoServer server = MongoServer.primary(
                "--setParameter=minSnapshotHistoryWindowInSeconds=30",
                "--setParameter=wiredTigerCheckpointCleanupPeriodSeconds=30");
        MongoDatabase database = server.admin().getDatabase("mortise");
        database.getCollection("mortise_locks")
                .createIndex(new Document("until", 1), new IndexOptions().expireAfter(30L, TimeUnit.SECONDS));
        Callable<Size> size = () -> {
            Document stats = database.runCommand(new Document("collStats", "mortise_locks"));
            return new Size(number(stats, "count"), number(stats, "totalSize"));
        };
        return new Running("mongodb://127.0.0.1:" + server.port(), size, server::close);
    }

    private static long metric(EtcdServer server, String name) {
        String line = server.metrics()
                .lines()
                .filter(each -> each.startsWith(name + " "))
                .findFirst()
                .orElseThrow();
        return (long) Double.parseDouble(line.substring(name.length()));
    }

    private static long number(Map<String, ?> values, String name) {
        return (long) Double.parseDouble(
                Objects.requireNonNull(values.get(name), name).toString());
    }
}
