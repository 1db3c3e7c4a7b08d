package dev.mortise.lock.bench;

import dev.mortise.lock.etcd.EtcdCluster;
import dev.mortise.lock.etcd.EtcdServer;
import dev.mortise.lock.jdbc.MariaDbServer;
import dev.mortise.lock.jdbc.PostgresServer;
import dev.mortise.lock.mongodb.MongoServer;
import dev.mortise.lock.redis.RedisServer;
import dev.mortise.lock.redlock.RedlockLocks;
import dev.mortise.lock.zookeeper.ZooKeeperCluster;
import dev.mortise.lock.zookeeper.ZooKeeperServer;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.LongSupplier;
import java.util.stream.Stream;
import org.bson.Document;

/** The stores, and how their servers start. All but Redis sync their commits to disk. */
enum Tier {
    REDIS("Redis"),
    REDLOCK("Redlock"),
    ETCD("etcd"),
    ZOOKEEPER("ZooKeeper"),
    POSTGRES("PostgreSQL"),
    MARIADB("MariaDB"),
    MYSQL("MySQL"),
    MONGODB("MongoDB");

    static final int REDLOCK_SERVERS = 5;

    final String title;

    Tier(String title) {
        this.title = title;
    }

    /**
     * Starts empty servers. In a {@code cluster}, etcd and ZooKeeper have three members, and all clients use one
     * follower, so that none is closer to the leader.
     */
    Servers start(boolean cluster) {
        return switch (this) {
            case REDIS -> redis(1);
            case REDLOCK -> {
                Servers servers = redis(REDLOCK_SERVERS);
                // Otherwise the first client waits one longest lease.
                RedlockLocks.initialise("redlock://" + new Target(this, servers.ports(), false).hosts(), Map.of());
                yield servers;
            }
            case ETCD -> etcd(cluster);
            case ZOOKEEPER -> zooKeeper(cluster);
            case POSTGRES -> postgres();
            case MARIADB -> mariaDb(new MariaDbServer("--max-connections=1000"));
            case MYSQL -> mariaDb(MariaDbServer.mySql(Map.of(), "--max-connections=1000"));
            case MONGODB -> mongo();
        };
    }

    private static Servers redis(int count) {
        List<RedisServer> servers = Stream.generate(() -> new RedisServer("--appendonly", "no"))
                .limit(count)
                .toList();
        LongSupplier reads = () -> servers.stream()
                .mapToLong(server -> Long.parseLong(server.info("stats").getOrDefault("total_reads_processed", "0")))
                .sum();
        return new Servers(
                servers.stream().map(RedisServer::port).toList(),
                "Redis " + servers.get(0).info("server").get("redis_version"),
                // Each reading is two socket reads per server: its request, and the close of its connection.
                without(2 * count, reads),
                () -> servers.stream().map(RedisServer::pid).toList(),
                () -> servers.forEach(RedisServer::close));
    }

    private static Servers etcd(boolean cluster) {
        String[] settings = EtcdServer.DEFAULT_ELECTIONS.toArray(String[]::new);
        List<EtcdServer> members = cluster ? EtcdCluster.direct(3, settings) : List.of(new EtcdServer(settings));
        EtcdServer used = members.stream()
                .filter(member -> !cluster || !member.isLeader())
                .findFirst()
                .orElseThrow();
        return new Servers(
                List.of(used.port()),
                "etcd " + used.version(),
                () -> used.metrics()
                        .lines()
                        .filter(line -> line.startsWith("grpc_server_msg_received_total{"))
                        .mapToLong(line -> (long) Double.parseDouble(line.substring(line.lastIndexOf(' '))))
                        .sum(),
                () -> members.stream().map(EtcdServer::pid).toList(),
                () -> members.forEach(EtcdServer::close));
    }

    private static Servers zooKeeper(boolean cluster) {
        String[] settings = {"tickTime=2000", "initLimit=10", "syncLimit=5"};
        List<ZooKeeperServer> members =
                cluster ? ZooKeeperCluster.direct(3, settings) : List.of(new ZooKeeperServer(settings));
        ZooKeeperServer used = members.stream()
                .filter(member -> !cluster || !member.role().equals("leader"))
                .findFirst()
                .orElseThrow();
        return new Servers(
                List.of(used.port()),
                "ZooKeeper " + used.metrics().getOrDefault("version", "").replaceAll("-.*", ""),
                without(1, () -> (long) Double.parseDouble(used.metrics().getOrDefault("packets_received", "0"))),
                () -> members.stream().map(ZooKeeperServer::pid).toList(),
                () -> members.forEach(ZooKeeperServer::close));
    }

    private static Servers postgres() {
        PostgresServer server = new PostgresServer("max_connections=1000");
        server.sql(JdbcPeers.TABLES);
        server.sql("CREATE SCHEMA rows");
        return new Servers(
                List.of(server.port()),
                "PostgreSQL " + server.text("SHOW server_version").replaceAll(" .*", ""),
                () -> Long.parseLong(server.text("SELECT coalesce(sum(calls), 0) FROM pg_stat_statements"
                        + " WHERE query NOT LIKE '%pg_stat_statements%'")),
                server::pids,
                server::close);
    }

    private Servers mariaDb(MariaDbServer server) {
        server.sql(JdbcPeers.TABLES);
        server.sql("CREATE DATABASE row_locks");
        return new Servers(
                List.of(server.port()),
                title + " " + server.text("SELECT version()").replaceAll("-.*", ""),
                without(
                        1,
                        () -> Long.parseLong(server.rows("SHOW GLOBAL STATUS LIKE 'Questions'")
                                .get(0)
                                .get(1))),
                () -> List.of(server.pid()),
                server::close);
    }

    private static Servers mongo() {
        MongoServer server = MongoServer.primary();
        return new Servers(
                List.of(server.port()),
                "MongoDB " + server.version(),
                without(
                        1,
                        () -> server.command(new Document("serverStatus", 1))
                                .getEmbedded(List.of("network", "numRequests"), Number.class)
                                .longValue()),
                () -> List.of(server.pid()),
                server::close);
    }

    /** Subtracts the requests that each reading itself causes. */
    private static LongSupplier without(int own, LongSupplier counter) {
        AtomicLong caused = new AtomicLong();
        return () -> counter.getAsLong() - caused.addAndGet(own);
    }
}
