package dev.mortise.lock.bench;

import static dev.mortise.lock.bench.Workload.*;
import static dev.mortise.lock.bench.Workload.BUSY;

import com.mongodb.client.MongoClients;
import dev.mortise.lock.LockClient;
import io.etcd.jetcd.Client;
import java.util.Arrays;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import net.javacrumbs.shedlock.core.LockProvider;
import net.javacrumbs.shedlock.provider.mongo.MongoLockProvider;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.framework.recipes.locks.InterProcessSemaphoreMutex;
import org.apache.zookeeper.ZooKeeper;
import org.jspecify.annotations.Nullable;
import org.redisson.api.RLock;
import org.springframework.integration.jdbc.lock.JdbcLockRegistry;
import org.springframework.integration.redis.util.RedisLockRegistry;
import redis.clients.jedis.Jedis;

/**
 * The measured implementations: Mortise, other libraries with their default settings, and the floors of bare requests.
 */
enum Peer {
    BARE_PAIR(
            Kind.FLOOR,
            "bare: two scripts, Jedis",
            "SET NX PX and INCR in one script, compare and DEL in another. One connection per thread. A waiter polls"
                    + " every millisecond. No renewal.",
            Jedis.class,
            except(HOLD, QUEUE, RESTART),
            Floors::pair),
    BARE_LIST(
            Kind.FLOOR,
            "bare: LPUSH and BLPOP, Jedis",
            "Clients pass one list element on, which is the fastest way to wake a waiter. No lease.",
            Jedis.class,
            EnumSet.of(ONE_NAME, HAND_OFF, TURNS),
            Floors::list),
    MORTISE_REDIS(
            Kind.MORTISE,
            "Mortise lock-redis",
            "Default settings.",
            LockClient.class,
            except(RESTART),
            target -> Libraries.mortise("redis://" + target.hosts())),
    RLOCK(
            Kind.PEER,
            "Redisson RLock",
            "lock(), with renewal. No token.",
            RLock.class,
            except(RESTART),
            target -> Libraries.redisson(target, false)),
    FENCED_LOCK(
            Kind.PEER,
            "Redisson RFencedLock",
            "lockAndGetToken(), with renewal.",
            RLock.class,
            except(RESTART),
            target -> Libraries.redisson(target, true)),
    SPRING(
            Kind.PEER,
            "Spring Integration, pub/sub",
            "RedisLockRegistry over Lettuce, PUB_SUB_LOCK. No token. Renewed only where locks are held for long.",
            RedisLockRegistry.class,
            except(RESTART),
            Libraries::spring),
    SHEDLOCK(
            Kind.PEER,
            "ShedLock, polled",
            "RedisLockProvider over Lettuce. It cannot wait, so it is polled every 5 ms. No token. Renewed only where"
                    + " locks are held for long.",
            LockProvider.class,
            except(RESTART),
            Libraries::shedLock),

    BARE_SCATTER(
            Kind.FLOOR,
            "bare: five sockets",
            "SET NX PX to all five servers before any response is read, then compare and DEL likewise. A waiter"
                    + " retries after 1 to 5 ms. No token, no renewal.",
            Jedis.class,
            except(HOLD, QUEUE, RESTART),
            Floors::scatter),
    MORTISE_REDLOCK(
            Kind.MORTISE,
            "Mortise lock-redlock",
            "Default settings, but a longest lease of 3 s for the rolling restart.",
            LockClient.class,
            EnumSet.allOf(Workload.class),
            Libraries::mortiseRedlock),
    RED_LOCK(
            Kind.PEER,
            "Redisson RedissonRedLock",
            "lock() over five clients, with renewal. No token.",
            RLock.class,
            EnumSet.allOf(Workload.class),
            Libraries::redLock),

    BARE_TXNS(
            Kind.FLOOR,
            "bare: two transactions, jetcd",
            "One transaction creates a key on a shared lease, and one deletes it. No token.",
            Client.class,
            EnumSet.of(ALONE, DISTINCT),
            EtcdPeers::pair),
    BARE_QUEUE_ETCD(
            Kind.FLOOR,
            "bare: delete and watch",
            "A waiter puts a key and proceeds when a standing watch reports that the previous key is deleted. No lease.",
            Client.class,
            EnumSet.of(HAND_OFF, TURNS),
            BareQueues::etcd),
    MORTISE_ETCD(
            Kind.MORTISE,
            "Mortise lock-etcd",
            "Default settings.",
            LockClient.class,
            EnumSet.allOf(Workload.class),
            target -> Libraries.mortise("etcd://" + target.hosts())),
    JETCD_LOCK(
            Kind.PEER,
            "jetcd Lock, a lease each",
            "grant(), lock(), unlock() and revoke(). keepAlive() only where locks are held for long.",
            Client.class,
            EnumSet.allOf(Workload.class),
            EtcdPeers::lock),
    JETCD_LOCK_KEPT(
            Kind.PEER,
            "jetcd Lock, leases kept",
            "lock() and unlock() with one lease per thread, which is kept alive.",
            Client.class,
            except(HOLD, RESTART),
            EtcdPeers::lockWithLeaseKept),

    BARE_NODE(
            Kind.FLOOR,
            "bare: create and delete",
            "An ephemeral node is created and deleted. All threads share one session.",
            ZooKeeper.class,
            EnumSet.of(ALONE, DISTINCT),
            Floors::node),
    BARE_QUEUE_ZOOKEEPER(
            Kind.FLOOR,
            "bare: delete and watch",
            "A waiter creates a sequential node and proceeds when the previous node is deleted, without a check.",
            ZooKeeper.class,
            EnumSet.of(HAND_OFF, TURNS),
            BareQueues::zooKeeper),
    MORTISE_ZOOKEEPER(
            Kind.MORTISE,
            "Mortise lock-zookeeper",
            "Default settings.",
            LockClient.class,
            EnumSet.allOf(Workload.class),
            target -> Libraries.mortise("zookeeper://" + target.hosts())),
    MUTEX(
            Kind.PEER,
            "Curator InterProcessMutex",
            "acquire() and release() over one CuratorFramework. No token.",
            InterProcessMutex.class,
            EnumSet.allOf(Workload.class),
            target -> Libraries.curator(target, "", InterProcessMutex::new)),
    SEMAPHORE_MUTEX(
            Kind.PEER,
            "Curator InterProcessSemaphoreMutex",
            "acquire() and release() over one CuratorFramework. No token.",
            InterProcessSemaphoreMutex.class,
            EnumSet.allOf(Workload.class),
            target -> Libraries.curator(target, "/leases", InterProcessSemaphoreMutex::new)),

    BARE_ADVISORY(
            Kind.FLOOR,
            "bare: advisory lock and token",
            "pg_advisory_lock and an UPDATE that increments a token; then an UPDATE that does not wait for the disk,"
                    + " and pg_advisory_unlock. One connection per thread. No lease.",
            JdbcPeers.driver("org.postgresql.Driver"),
            except(HOLD, QUEUE, RESTART),
            target -> JdbcPeers.advisory(PostgresServers.url(target.ports()))),
    BARE_ROW(
            Kind.FLOOR,
            "bare: two statements on a row",
            "An upsert that takes a free or expired row and increments a token, and an UPDATE that frees it."
                    + " One connection per thread.",
            JdbcPeers.driver("org.postgresql.Driver"),
            EnumSet.of(ALONE, DISTINCT),
            target -> JdbcPeers.row(PostgresServers.url(target.ports()))),
    MORTISE_ADVISORY(
            Kind.MORTISE,
            "Mortise lock-jdbc, advisory",
            "Default settings.",
            LockClient.class,
            except(RESTART),
            target -> Libraries.mortise(PostgresServers.database(target.ports()), Map.of("user", "test"))),
    MORTISE_TABLE(
            Kind.MORTISE,
            "Mortise lock-jdbc, table",
            "With the option strategy=table.",
            LockClient.class,
            except(RESTART),
            target -> Libraries.mortise(
                    PostgresServers.database(target.ports()),
                    Map.of("user", "test", "strategy", "table", "schema", "rows"))),
    SHEDLOCK_POSTGRES(
            Kind.PEER,
            "ShedLock, polled",
            "JdbcTemplateLockProvider with usingDbTime, over HikariCP. It cannot wait, so it is polled every 5 ms."
                    + " No token. Renewed only where locks are held for long.",
            LockProvider.class,
            except(RESTART),
            target -> JdbcPeers.shedLock(PostgresServers.url(target.ports()), target.lean())),
    SPRING_POSTGRES(
            Kind.PEER,
            "Spring Integration, polled",
            "JdbcLockRegistry over HikariCP, which polls every 100 ms. No token, and no automatic renewal.",
            JdbcLockRegistry.class,
            except(HOLD, RESTART),
            target -> JdbcPeers.spring(PostgresServers.url(target.ports()), target.lean())),

    BARE_GET_LOCK(
            Kind.FLOOR,
            "bare: GET_LOCK and token",
            "GET_LOCK and an upsert that increments a token; then an UPDATE and RELEASE_LOCK. One connection per"
                    + " thread. No lease.",
            JdbcPeers.driver("org.mariadb.jdbc.Driver"),
            except(HOLD, QUEUE, RESTART),
            target -> JdbcPeers.getLock(MariaDbServers.url(target.ports()))),
    BARE_ROW_MARIADB(
            Kind.FLOOR,
            "bare: two statements on a row",
            "An upsert that takes a free or expired row and increments a token, and an UPDATE that frees it."
                    + " One connection per thread.",
            JdbcPeers.driver("org.mariadb.jdbc.Driver"),
            EnumSet.of(ALONE, DISTINCT),
            target -> JdbcPeers.mariaDbRow(MariaDbServers.url(target.ports()))),
    MORTISE_ADVISORY_MARIADB(
            Kind.MORTISE,
            "Mortise lock-jdbc, advisory",
            "Default settings.",
            LockClient.class,
            except(RESTART),
            target -> Libraries.mortise(MariaDbServers.database(target.ports(), "test"), Map.of("user", "test"))),
    MORTISE_TABLE_MARIADB(
            Kind.MORTISE,
            "Mortise lock-jdbc, table",
            "With the option strategy=table.",
            LockClient.class,
            except(RESTART),
            target -> Libraries.mortise(
                    MariaDbServers.database(target.ports(), "row_locks"), Map.of("user", "test", "strategy", "table"))),
    SHEDLOCK_MARIADB(
            Kind.PEER,
            "ShedLock, polled",
            "JdbcTemplateLockProvider with usingDbTime, over HikariCP. It cannot wait, so it is polled every 5 ms."
                    + " No token. Renewed only where locks are held for long.",
            LockProvider.class,
            except(RESTART),
            target -> JdbcPeers.shedLock(MariaDbServers.url(target.ports()), target.lean())),
    SPRING_MARIADB(
            Kind.PEER,
            "Spring Integration, polled",
            "JdbcLockRegistry over HikariCP, which polls every 100 ms. No token, and no automatic renewal.",
            JdbcLockRegistry.class,
            except(HOLD, RESTART),
            target -> JdbcPeers.spring(MariaDbServers.url(target.ports()), target.lean())),
    MORTISE_ADVISORY_MYSQL(
            Kind.MORTISE,
            "Mortise lock-jdbc, advisory",
            "Default settings.",
            LockClient.class,
            EnumSet.of(BUSY),
            target -> Libraries.mortise(MariaDbServers.mySqlDatabase(target.ports(), "test"), Map.of("user", "test"))),
    MORTISE_TABLE_MYSQL(
            Kind.MORTISE,
            "Mortise lock-jdbc, table",
            "With the option strategy=table.",
            LockClient.class,
            EnumSet.of(BUSY),
            target -> Libraries.mortise(
                    MariaDbServers.mySqlDatabase(target.ports(), "row_locks"),
                    Map.of("user", "test", "strategy", "table"))),
    SHEDLOCK_MYSQL(
            Kind.PEER,
            "ShedLock, polled",
            "JdbcTemplateLockProvider with usingDbTime, over HikariCP. No token.",
            LockProvider.class,
            EnumSet.of(BUSY),
            target -> JdbcPeers.shedLock(MariaDbServers.mySqlUrl(target.ports()), target.lean())),
    SPRING_MYSQL(
            Kind.PEER,
            "Spring Integration, polled",
            "JdbcLockRegistry over HikariCP. No token, and no automatic renewal.",
            JdbcLockRegistry.class,
            EnumSet.of(BUSY),
            target -> JdbcPeers.spring(MariaDbServers.mySqlUrl(target.ports()), target.lean())),

    MORTISE_MONGODB(
            Kind.MORTISE,
            "Mortise lock-mongodb",
            "Default settings.",
            LockClient.class,
            EnumSet.of(BUSY),
            target -> Libraries.mortise("mongodb://" + target.hosts())),
    SHEDLOCK_MONGODB(
            Kind.PEER,
            "ShedLock, polled",
            "MongoLockProvider. No token, and expiry by the client's clock.",
            MongoLockProvider.class,
            EnumSet.of(BUSY),
            target -> Libraries.shedLock(new MongoLockProvider(
                    MongoClients.create("mongodb://" + target.hosts()).getDatabase("shedlock"))));

    /** The peer's role in the report. */
    enum Kind {
        FLOOR,
        MORTISE,
        PEER
    }

    interface Opener {
        Session open(Target target) throws Exception;
    }

    final Kind kind;
    final String title;
    final String method;

    @SuppressWarnings("ImmutableEnumChecker") // The set is a private copy.
    private final Set<Workload> workloads;

    private final Class<?> library;

    @SuppressWarnings("ImmutableEnumChecker") // An opener has no state.
    private final Opener opener;

    Peer(Kind kind, String title, String method, Class<?> library, Set<Workload> workloads, Opener opener) {
        this.kind = kind;
        this.title = title;
        this.method = method;
        this.library = library;
        this.workloads = Set.copyOf(workloads);
        this.opener = opener;
    }

    private static Set<Workload> except(Workload first, Workload... rest) {
        return EnumSet.complementOf(EnumSet.of(first, rest));
    }

    boolean takesPart(Scenario scenario) {
        if (kind == Kind.FLOOR && scenario.workload == BUSY) {
            return false; // A floor opens a connection for each name.
        }
        // RedissonRedLock would need 1,000 Redisson clients in one process, which would be the bottleneck.
        return workloads.contains(scenario.workload) && !(this == RED_LOCK && scenario == Scenario.MANY_WAITERS);
    }

    /** The floor that this peer is compared with; null if the scenario has none. */
    @Nullable
    Peer floor(Scenario scenario) {
        // Over a network, the advisory floors' four round trips are no limit: Mortise sends the statements in pairs.
        boolean row = this == MORTISE_TABLE || this == MORTISE_TABLE_MARIADB || scenario == Scenario.REMOTE_ALONE;
        Peer uncontended = switch (tier()) {
            case POSTGRES -> row ? BARE_ROW : BARE_ADVISORY;
            case MARIADB -> row ? BARE_ROW_MARIADB : BARE_GET_LOCK;
            default -> tier().floor;
        };
        Peer floor = scenario.workload == ALONE || scenario.workload == DISTINCT ? uncontended : tier().handOffFloor;
        return floor.kind == Kind.FLOOR && floor.takesPart(scenario) ? floor : null;
    }

    /** The other libraries on the same store that take part in the scenario. */
    List<Peer> rivals(Scenario scenario) {
        return all(Kind.PEER).stream()
                .filter(peer -> peer.tier() == tier() && peer.takesPart(scenario))
                .toList();
    }

    static List<Peer> all(Kind kind) {
        return Arrays.stream(values()).filter(peer -> peer.kind == kind).toList();
    }

    /** Derives the tier from the declaration order: each tier's peers follow its floor. */
    Tier tier() {
        Tier mine = Tier.REDIS;
        for (Tier tier : Tier.values()) {
            mine = compareTo(tier.floor) < 0 ? mine : tier;
        }
        return mine;
    }

    Session open(Target target) throws Exception {
        return opener.open(target);
    }

    /** The name of the library's jar, which includes its version. */
    String version() {
        String path =
                library.getProtectionDomain().getCodeSource().getLocation().getPath();
        String name = path.substring(path.lastIndexOf('/') + 1);
        return name.endsWith(".jar") ? name.substring(0, name.length() - ".jar".length()) : "as built";
    }
}
