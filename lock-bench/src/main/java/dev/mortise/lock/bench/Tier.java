package dev.mortise.lock.bench;

import dev.mortise.lock.redlock.RedlockLocks;
import java.time.Duration;
import java.util.List;
import java.util.Map;

/** Peers that can be compared, because they use the same servers. */
enum Tier {
    REDIS("Redis", Peer.BARE_PAIR, Peer.BARE_LIST),
    REDLOCK("Redlock", Peer.BARE_SCATTER, Peer.BARE_SCATTER),
    ETCD("etcd", Peer.BARE_TXNS, Peer.BARE_QUEUE_ETCD),
    ZOOKEEPER("ZooKeeper", Peer.BARE_NODE, Peer.BARE_QUEUE_ZOOKEEPER),
    POSTGRES("PostgreSQL", Peer.BARE_ADVISORY, Peer.BARE_ADVISORY),
    MARIADB("MariaDB", Peer.BARE_GET_LOCK, Peer.BARE_GET_LOCK),
    // These run only the busy service, which has no floor.
    MYSQL("MySQL", Peer.MORTISE_ADVISORY_MYSQL, Peer.MORTISE_ADVISORY_MYSQL),
    MONGODB("MongoDB", Peer.MORTISE_MONGODB, Peer.MORTISE_MONGODB);

    static final int REDLOCK_SERVERS = 5;

    /** Redlock servers must restart two longest leases apart, which would take five minutes by default. */
    static final Duration REDLOCK_LEASE_FOR_RESTARTS = Duration.ofSeconds(3);

    final String title;

    /** The tier's floor, which is declared first among its peers; without a floor, its first peer. */
    final Peer floor;

    /** The floor for scenarios in which clients wait. */
    final Peer handOffFloor;

    Tier(String title, Peer floor, Peer handOffFloor) {
        this.title = title;
        this.floor = floor;
        this.handOffFloor = handOffFloor;
    }

    /** Starts empty servers. */
    Servers start(Deployment deployment) {
        Servers local = switch (this) {
            case REDIS -> new RedisServers(1, deployment);
            case REDLOCK -> new RedisServers(REDLOCK_SERVERS, deployment);
            case ETCD -> new EtcdServers(deployment);
            case ZOOKEEPER -> new ZooKeeperServers(deployment);
            case POSTGRES -> new PostgresServers();
            case MARIADB -> new MariaDbServers(false);
            case MYSQL -> new MariaDbServers(true);
            case MONGODB -> new MongoServers();
        };
        Servers servers = deployment == Deployment.NETWORK ? new RemoteServers(local) : local;
        if (this == REDLOCK) {
            // Otherwise the first client waits one longest lease.
            List<String> unused = RedlockLocks.initialise(
                    "redlock://" + new Target(servers.ports(), deployment, false).hosts(),
                    deployment == Deployment.CLUSTER
                            ? Map.of("longest-lease", REDLOCK_LEASE_FOR_RESTARTS.toSeconds() + "s")
                            : Map.of());
        }
        return servers;
    }

    /** The pause after each restart, so that all of them take about {@code total}. */
    Duration restartPause(Duration total, int members) {
        return this == REDLOCK ? REDLOCK_LEASE_FOR_RESTARTS.multipliedBy(2) : total.dividedBy(members);
    }
}
