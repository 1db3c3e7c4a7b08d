package dev.mortise.lock.redis;

import static dev.mortise.lock.redis.ScriptsTest.claim;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.QuietLog;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.internal.config.StoreAddress;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.Providers;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests a user with exactly the permissions that {@code docs/stores/redis.md} lists, and passwords in files. */
@ExtendWith(QuietLog.class)
@Thorough
class LoginTest {
    private static final Duration SOON = Duration.ofSeconds(30);

    @TempDir
    Path folder;

    private String setPassword(List<RedisServer> servers, String file, String password) throws IOException {
        servers.forEach(server -> server.ask("ACL", "SETUSER", "app", "resetpass", ">" + password));
        return Files.writeString(folder.resolve(file), password + "\n").toString();
    }

    private LockBackend open(Topology topology) throws IOException {
        List<String> rights = new ArrayList<>(RightsTest.RIGHTS);
        List<String> purposes = new ArrayList<>(List.of("the checks at connect", "listing"));
        Map<String, String> options = new HashMap<>(Map.of("user", "app"));
        if (topology.masters().size() > 1) {
            purposes.add("Cluster");
        }
        for (RedisServer sentinel : topology.sentinels()) {
            RightsTest.user(sentinel, "app", "unused", PrintedRights.also("Sentinel"));
            purposes.addAll(List.of("`replicas`", "a `database`"));
            options.putAll(Map.of("replicas", "1", "database", "1", "sentinel-user", "app"));
            options.put("sentinel-password-file", setPassword(topology.sentinels(), "sentinel", "first-s"));
        }
        purposes.forEach(purpose -> rights.addAll(PrintedRights.also(purpose)));
        topology.masters().forEach(master -> RightsTest.user(master, "app", "unused", rights));
        options.put("password-file", setPassword(topology.masters(), "server", "first"));
        return new RedisProvider()
                .open(
                        new StoreAddress(topology.uri(), options, Providers.find()).withSecrets(),
                        BackendContext.of(System::nanoTime, Duration.ofSeconds(10)));
    }

    @ParameterizedTest
    @ValueSource(strings = {"redis", "redis+sentinel", "redis+cluster"})
    void noServerRefusesAnyCommand(String scheme) throws Exception {
        try (Topology topology = Topology.start(scheme)) {
            try (LockBackend backend = open(topology)) {
                Grant held = backend.acquire(claim("a"), Duration.ZERO).grant().orElseThrow();
                var waiter = RedisStore.waiting(backend, "a");
                await().atMost(SOON).until(topology::hasSubscriber);
                Grant heir = backend.adopt(held, claim("a")).orElseThrow();
                assertThat(backend.release(heir.claim())).isTrue();
                Grant next = waiter.get(30, TimeUnit.SECONDS).grant().orElseThrow();
                // The subscription ends after a few seconds, during which the other connections become idle.
                await().atMost(SOON).until(() -> !topology.hasSubscriber());
                assertThat(backend.renew(List.of(next)).live()).hasSize(1);
                assertThat(backend.advance(next.claim(), 0, 5)).isEmpty();
                assertThat(backend.holders("", 10)).containsOnlyKeys("a");
                assertThat(backend.release(next.claim())).isTrue();
            }
            for (List<RedisServer> servers : List.of(topology.masters(), topology.sentinels())) {
                servers.forEach(
                        server -> assertThat((List<?>) server.ask("ACL", "LOG")).isEmpty());
            }
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"redis", "redis+sentinel", "redis+cluster"})
    void aLeaseSurvivesARotation(String scheme) throws Exception {
        try (Topology topology = Topology.start(scheme);
                LockBackend backend = open(topology)) {
            Grant held = backend.acquire(claim("a"), Duration.ZERO).grant().orElseThrow();
            setPassword(topology.masters(), "server", "second");
            setPassword(topology.sentinels(), "sentinel", "second-s");
            topology.askMasters("CLIENT", "KILL", "USER", "app");
            topology.sentinels().forEach(sentinel -> sentinel.ask("CLIENT", "KILL", "USER", "app"));
            // The first request may use a killed connection.
            await().atMost(SOON)
                    .ignoreExceptionsInstanceOf(LockStoreException.class)
                    .until(() -> backend.renew(List.of(held)).live().size() == 1);
            for (RedisServer sentinel : topology.sentinels()) {
                await().atMost(SOON)
                        .until(() ->
                                ((String) sentinel.ask("CLIENT", "LIST", "TYPE", "pubsub")).contains(" user=app "));
            }
        }
    }
}
