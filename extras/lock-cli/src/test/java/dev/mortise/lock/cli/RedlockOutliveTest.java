package dev.mortise.lock.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.Thorough;
import dev.mortise.lock.redis.RedisServer;
import java.nio.file.Files;
import java.time.Duration;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** {@code mortise run} on a majority of five servers, with {@code mortise init} and {@code mortise replace}. */
@Thorough("rules 3.1, 6.2 and 6.8 cover the store; OutliveTest covers the guardian; adds the two together")
class RedlockOutliveTest extends OutliveContract {
    private final List<RedisServer> servers =
            Stream.generate(RedisServer::new).limit(5).collect(Collectors.toList());

    @BeforeEach
    void initialise() throws Exception {
        Mortise init = Mortise.start(processes, folder, "init", uri());
        assertThat(init.exit()).as(init.err()).isZero();
    }

    @AfterEach
    void stop() {
        servers.forEach(RedisServer::close);
    }

    private String uri() {
        return servers.stream()
                .map(server -> "127.0.0.1:" + server.port())
                .collect(Collectors.joining(",", "redlock://", ""));
    }

    @Override
    List<String> store() {
        return List.of("--store", uri());
    }

    @Override
    void loseStore() {
        servers.subList(0, 3).forEach(server -> server.signal("STOP"));
    }

    @Override
    void bringStoreBack() {
        servers.subList(0, 3).forEach(server -> server.signal("CONT"));
    }

    /** The lock works with two of five servers down. */
    @Test
    void worksWithoutAMinority() throws Exception {
        servers.get(1).kill();
        servers.get(3).signal("STOP");
        Mortise next = next();
        assertThat(next.exit()).as(next.err()).isZero();
    }

    @Test
    void replacesAServer() throws Exception {
        servers.set(0, new RedisServer()).close();
        Mortise replace = Mortise.start(processes, folder, "replace", uri());
        assertThat(replace.exit()).as(replace.err()).isZero();
        assertThat(replace.out()).contains(servers.get(0).port() + " is a member");
        Mortise next = next();
        assertThat(next.exit()).as(next.err()).isZero();
    }

    @Test
    void runReadmitsARestartedServer() {
        RedisServer restarted = servers.get(0);
        restarted.restart();
        await().atMost(Duration.ofMinutes(1))
                .until(() -> next().exit() == 0 && restarted.ask("HGET", "mortise:redlock", "run") != null);
    }

    /** With three of five servers down, one error line names them all, and the command does not run. */
    @Test
    void noMajority() throws Exception {
        servers.subList(0, 3).forEach(RedisServer::kill);
        Mortise next = next();
        assertThat(next.exit()).isEqualTo(69);
        assertThat(next.err()).hasLineCount(1);
        for (RedisServer server : servers.subList(0, 3)) {
            assertThat(next.err()).contains("127.0.0.1:" + server.port());
        }
        assertThat(next.out()).isEmpty();
        Files.createFile(log());
    }
}
