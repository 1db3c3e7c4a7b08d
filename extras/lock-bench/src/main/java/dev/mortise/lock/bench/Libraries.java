package dev.mortise.lock.bench;

import com.mongodb.client.MongoClients;
import dev.mortise.lock.Lease;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.bench.Session.LockHandle;
import dev.mortise.lock.internal.call.RetryLoop;
import io.lettuce.core.resource.ClientResources;
import io.netty.channel.EventLoopGroup;
import io.netty.channel.MultiThreadIoEventLoopGroup;
import io.netty.channel.nio.NioIoHandler;
import java.time.Duration;
import java.time.Instant;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Lock;
import net.javacrumbs.shedlock.core.ExtensibleLockProvider;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.LockProvider;
import net.javacrumbs.shedlock.core.SimpleLock;
import net.javacrumbs.shedlock.provider.mongo.MongoLockProvider;
import net.javacrumbs.shedlock.provider.redis.spring.RedisLockProvider;
import net.javacrumbs.shedlock.support.KeepAliveLockProvider;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.locks.InterProcessLock;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.retry.ExponentialBackoffRetry;
import org.apache.zookeeper.data.Stat;
import org.jspecify.annotations.Nullable;
import org.redisson.Redisson;
import org.redisson.RedissonRedLock;
import org.redisson.api.RFencedLock;
import org.redisson.api.RLock;
import org.redisson.api.RedissonClient;
import org.redisson.config.Config;
import org.redisson.config.SingleServerConfig;
import org.springframework.data.redis.connection.RedisStandaloneConfiguration;
import org.springframework.data.redis.connection.lettuce.LettuceClientConfiguration;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;
import org.springframework.data.redis.core.StringRedisTemplate;
import org.springframework.integration.redis.util.RedisLockRegistry;
import org.springframework.integration.redis.util.RedisLockRegistry.RedisLockType;
import org.springframework.scheduling.concurrent.ThreadPoolTaskScheduler;

/** Opens the lock libraries as their manuals describe, with their default settings. */
final class Libraries {
    private static final Duration LEASE = Duration.ofSeconds(30);

    private Libraries() {}

    /** Retries, because the first response can exceed the call timeout while all peers' processes start at once. */
    private static LockClient connect(String uri, Map<String, String> options) {
        return RetryLoop.on(LockStoreException.class, (e, attempts) -> attempts < 5)
                .call(() -> LockClient.connect(uri, options));
    }

    static Peer.Opener mortise(String scheme) {
        return target -> mortise(scheme + target.hosts(), Map.of());
    }

    static Session mortise(String uri, Map<String, String> options) {
        return new Mortise(connect(uri, options));
    }

    record Mortise(LockClient client) implements Session {
        @Override
        public LockHandle handle(String name) {
            return new LockHandle() {
                private @Nullable Lease lease;

                @Override
                public void acquire() throws InterruptedException {
                    lease = client.lock(name).acquire();
                }

                @Override
                public void release() {
                    // Unlike close(), this reports a failure, as the peers do.
                    if (!Objects.requireNonNull(lease).release()) {
                        throw new IllegalStateException("the lock was lost before its release");
                    }
                }

                // A renewal is due after a third of the lease, and the holder's deadline is 1 % before its end.
                @Override
                public Duration untilRenewal() {
                    Duration whole = client.lease();
                    return Objects.requireNonNull(lease)
                            .remaining()
                            .plus(whole.dividedBy(100))
                            .minus(whole.multipliedBy(2).dividedBy(3));
                }

                @Override
                public boolean verify() {
                    return Objects.requireNonNull(lease).isHeld() && lease.release();
                }
            };
        }
    }

    /** The event loops of lean clients. */
    private static final class Shared {
        static final EventLoopGroup REDISSON = new MultiThreadIoEventLoopGroup(4, NioIoHandler.newFactory());
        static final ClientResources LETTUCE = ClientResources.create();
    }

    private static RedissonClient redisson(int port, boolean lean) {
        Config config = new Config();
        SingleServerConfig server = config.useSingleServer().setAddress("redis://127.0.0.1:" + port);
        if (lean) {
            config.setEventLoopGroup(Shared.REDISSON);
            server.setConnectionMinimumIdleSize(1);
        }
        return Redisson.create(config);
    }

    static Session redisson(Target target, boolean fenced) {
        RedissonClient client = redisson(target.port(), target.lean());
        return name -> {
            RLock lock = fenced ? client.getFencedLock(name) : client.getLock(name);
            return new JavaLockHandle(lock) {
                @Override
                public void acquire() {
                    if (fenced) {
                        Objects.requireNonNull(((RFencedLock) lock).lockAndGetToken());
                    } else {
                        super.acquire();
                    }
                }

                @Override
                public boolean verify() {
                    return lock.isLocked();
                }
            };
        };
    }

    @SuppressWarnings("deprecation") // Redisson has deprecated this class, but has no other Redlock.
    static Session redLock(Target target) {
        List<RedissonClient> clients = target.ports().stream()
                .map(port -> redisson(port, target.lean()))
                .toList();
        return name -> {
            RLock[] locks = clients.stream().map(client -> client.getLock(name)).toArray(RLock[]::new);
            return new JavaLockHandle(new RedissonRedLock(locks)) {
                @Override
                public boolean verify() {
                    return 2 * Arrays.stream(locks).filter(RLock::isLocked).count() > locks.length;
                }
            };
        };
    }

    private static LettuceConnectionFactory lettuce(Target target) {
        LettuceClientConfiguration client = target.lean()
                ? LettuceClientConfiguration.builder()
                        .clientResources(Shared.LETTUCE)
                        .build()
                : LettuceClientConfiguration.defaultConfiguration();
        LettuceConnectionFactory lettuce =
                new LettuceConnectionFactory(new RedisStandaloneConfiguration("127.0.0.1", target.port()), client);
        lettuce.afterPropertiesSet();
        lettuce.start();
        return lettuce;
    }

    static Session spring(Target target) {
        LettuceConnectionFactory lettuce = lettuce(target);
        StringRedisTemplate redis = new StringRedisTemplate(lettuce);
        RedisLockRegistry registry = new RedisLockRegistry(lettuce, "bench", LEASE);
        registry.setRedisLockType(RedisLockType.PUB_SUB_LOCK);
        return new Renewable() {
            @Override
            public void renew() {
                ThreadPoolTaskScheduler scheduler = new ThreadPoolTaskScheduler();
                scheduler.initialize();
                registry.setRenewalTaskScheduler(scheduler);
            }

            @Override
            public LockHandle handle(String name) {
                return new JavaLockHandle(registry.obtain(name)) {
                    @Override
                    public boolean verify() {
                        return redis.hasKey("bench:" + name);
                    }
                };
            }
        };
    }

    static Session shedLockOnMongo(Target target) {
        return shedLock(new MongoLockProvider(
                MongoClients.create("mongodb://" + target.hosts()).getDatabase("shedlock")));
    }

    static Session shedLockOnRedis(Target target, boolean safeUpdate) {
        return shedLock(new RedisLockProvider.Builder(lettuce(target))
                .safeUpdate(safeUpdate)
                .build());
    }

    static Session shedLock(ExtensibleLockProvider provider) {
        return new Renewable() {
            private LockProvider each = provider;

            @Override
            public void renew() {
                each = new KeepAliveLockProvider(provider, Executors.newSingleThreadScheduledExecutor());
            }

            @Override
            public LockHandle handle(String name) {
                return new LockHandle() {
                    private @Nullable SimpleLock lock;

                    @Override
                    public void acquire() throws InterruptedException {
                        for (Optional<SimpleLock> got = ask(); ; got = ask()) {
                            if (got.isPresent()) {
                                lock = got.get();
                                return;
                            }
                            TimeUnit.MILLISECONDS.sleep(5);
                        }
                    }

                    private Optional<SimpleLock> ask() {
                        return each.lock(new LockConfiguration(Instant.now(), name, LEASE, Duration.ZERO));
                    }

                    @Override
                    public void release() {
                        Objects.requireNonNull(lock).unlock();
                    }

                    @Override
                    public boolean verify() {
                        return ask().isEmpty();
                    }
                };
            }
        };
    }

    static Session curator(Target target) {
        CuratorFramework client =
                CuratorFrameworkFactory.newClient(target.hosts(), new ExponentialBackoffRetry(1000, 3));
        client.start();
        return name -> new LockHandle() {
            private final InterProcessLock lock = new InterProcessMutex(client, "/bench/" + name);

            @Override
            public void acquire() throws Exception {
                lock.acquire();
            }

            @Override
            public void release() throws Exception {
                lock.release();
            }

            @Override
            public boolean verify() throws Exception {
                Stat node = client.checkExists().forPath("/bench/" + name);
                return node != null && node.getNumChildren() > 0;
            }
        };
    }

    /** A session that renews its locks only after {@link #renew} was called. */
    interface Renewable extends Session {
        void renew();
    }

    static class JavaLockHandle implements LockHandle {
        private final Lock lock;

        JavaLockHandle(Lock lock) {
            this.lock = lock;
        }

        @Override
        @SuppressWarnings("LockNotBeforeTry") // The lock is released in another method.
        public void acquire() {
            lock.lock();
        }

        @Override
        public void release() {
            lock.unlock();
        }
    }
}
