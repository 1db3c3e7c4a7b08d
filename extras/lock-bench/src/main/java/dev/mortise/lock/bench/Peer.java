package dev.mortise.lock.bench;

import static dev.mortise.lock.bench.Peer.Kind.FLOOR;
import static dev.mortise.lock.bench.Peer.Kind.MORTISE;

import io.etcd.jetcd.Client;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import net.javacrumbs.shedlock.core.LockProvider;
import net.javacrumbs.shedlock.provider.mongo.MongoLockProvider;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.jspecify.annotations.Nullable;
import org.redisson.api.RLock;
import org.springframework.integration.jdbc.lock.JdbcLockRegistry;
import org.springframework.integration.redis.util.RedisLockRegistry;

/** The measured implementations: Mortise, other libraries, and the floors of bare requests. */
enum Peer {
    MORTISE_REDIS(Tier.REDIS, MORTISE, "Mortise", Libraries.mortise("redis://")),
    RLOCK(Tier.REDIS, RLock.class, "Redisson RLock", target -> Libraries.redisson(target, false)),
    FENCED_LOCK(Tier.REDIS, RLock.class, "Redisson RFencedLock", target -> Libraries.redisson(target, true)),
    SPRING(Tier.REDIS, RedisLockRegistry.class, "Spring Integration", Libraries::spring),
    SHEDLOCK(Tier.REDIS, LockProvider.class, "ShedLock", target -> Libraries.shedLockOnRedis(target, false)),
    SHEDLOCK_SAFE(
            Tier.REDIS, LockProvider.class, "ShedLock safeUpdate", target -> Libraries.shedLockOnRedis(target, true)),
    FLOOR_REDIS(Tier.REDIS, FLOOR, "floor", Floors::pair),

    MORTISE_REDLOCK(Tier.REDLOCK, MORTISE, "Mortise", Libraries.mortise("redlock://")),
    RED_LOCK(Tier.REDLOCK, RLock.class, "RedissonRedLock", Libraries::redLock),
    FLOOR_REDLOCK(Tier.REDLOCK, FLOOR, "floor", Floors::scatter),

    MORTISE_ETCD(Tier.ETCD, MORTISE, "Mortise", Libraries.mortise("etcd://")),
    JETCD_LOCK(Tier.ETCD, Client.class, "jetcd, lease per lock", EtcdPeers::lock),
    JETCD_LOCK_KEPT(Tier.ETCD, Client.class, "jetcd, lease per thread", EtcdPeers::lockWithLeaseKept),
    FLOOR_ETCD(Tier.ETCD, FLOOR, "floor", EtcdPeers::pair),

    MORTISE_ZOOKEEPER(Tier.ZOOKEEPER, MORTISE, "Mortise", Libraries.mortise("zookeeper://")),
    CURATOR(Tier.ZOOKEEPER, InterProcessMutex.class, "Curator", Libraries::curator),
    FLOOR_ZOOKEEPER(Tier.ZOOKEEPER, FLOOR, "floor", Floors::node),

    MORTISE_ADVISORY_POSTGRES(Tier.POSTGRES, MORTISE, "Mortise advisory", JdbcPeers::mortiseAdvisory),
    MORTISE_TABLE_POSTGRES(Tier.POSTGRES, MORTISE, "Mortise table", JdbcPeers::mortiseTable),
    SHEDLOCK_POSTGRES(Tier.POSTGRES, LockProvider.class, "ShedLock", JdbcPeers::shedLock),
    SPRING_POSTGRES(Tier.POSTGRES, JdbcLockRegistry.class, "Spring Integration", JdbcPeers::spring),
    FLOOR_POSTGRES(Tier.POSTGRES, FLOOR, "floor", JdbcPeers::row),

    MORTISE_ADVISORY_MARIADB(Tier.MARIADB, MORTISE, "Mortise advisory", JdbcPeers::mortiseAdvisory),
    MORTISE_TABLE_MARIADB(Tier.MARIADB, MORTISE, "Mortise table", JdbcPeers::mortiseTable),
    SHEDLOCK_MARIADB(Tier.MARIADB, LockProvider.class, "ShedLock", JdbcPeers::shedLock),
    SPRING_MARIADB(Tier.MARIADB, JdbcLockRegistry.class, "Spring Integration", JdbcPeers::spring),
    FLOOR_MARIADB(Tier.MARIADB, FLOOR, "floor", JdbcPeers::mariaDbRow),

    MORTISE_ADVISORY_MYSQL(Tier.MYSQL, MORTISE, "Mortise advisory", JdbcPeers::mortiseAdvisory),
    MORTISE_TABLE_MYSQL(Tier.MYSQL, MORTISE, "Mortise table", JdbcPeers::mortiseTable),
    SHEDLOCK_MYSQL(Tier.MYSQL, LockProvider.class, "ShedLock", JdbcPeers::shedLock),
    SPRING_MYSQL(Tier.MYSQL, JdbcLockRegistry.class, "Spring Integration", JdbcPeers::spring),

    MORTISE_MONGODB(Tier.MONGODB, MORTISE, "Mortise", Libraries.mortise("mongodb://")),
    SHEDLOCK_MONGODB(Tier.MONGODB, MongoLockProvider.class, "ShedLock", Libraries::shedLockOnMongo);

    enum Kind {
        FLOOR,
        MORTISE,
        PEER
    }

    interface Opener {
        Session open(Target target) throws Exception;
    }

    final Tier tier;
    final Kind kind;
    final String title;
    private final @Nullable Class<?> library;

    @SuppressWarnings("ImmutableEnumChecker") // An opener has no state.
    final Opener opener;

    Peer(Tier tier, Kind kind, String title, Opener opener) {
        this(tier, kind, null, title, opener);
    }

    Peer(Tier tier, Class<?> library, String title, Opener opener) {
        this(tier, Kind.PEER, library, title, opener);
    }

    Peer(Tier tier, Kind kind, @Nullable Class<?> library, String title, Opener opener) {
        this.tier = tier;
        this.kind = kind;
        this.library = library;
        this.title = title;
        this.opener = opener;
    }

    boolean takesPart(Scenario scenario) {
        if (kind == FLOOR) {
            return scenario == Scenario.ONE_THREAD;
        }
        if (tier == Tier.MYSQL || tier == Tier.MONGODB) {
            return scenario.isBusy() || scenario == Scenario.ONE_THREAD;
        }
        return switch (this) {
            case FENCED_LOCK, SHEDLOCK_SAFE -> scenario.isBusy();
            // A held lock has no thread of its own, and JdbcLockRegistry does not renew.
            case JETCD_LOCK_KEPT, SPRING_POSTGRES, SPRING_MARIADB -> !scenario.isHeld();
            default -> true;
        };
    }

    static List<Peer> all(Tier tier, Kind kind) {
        return Arrays.stream(values())
                .filter(peer -> peer.tier == tier && peer.kind == kind)
                .toList();
    }

    /** Another library's name and version, from the name of its jar. */
    Optional<String> version() {
        if (library == null) {
            return Optional.empty();
        }
        String jar = library.getProtectionDomain().getCodeSource().getLocation().getPath();
        return Optional.of(jar.replaceFirst(".*/([^/]+?)-(\\d[^/]*)\\.jar$", "$1 $2"));
    }
}
