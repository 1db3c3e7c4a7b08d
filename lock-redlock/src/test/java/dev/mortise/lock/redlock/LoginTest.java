package dev.mortise.lock.redlock;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.Lease;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.redis.PrintedRights;
import dev.mortise.lock.redis.RedisServer;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests a user with exactly the permissions that {@code docs/stores/redlock.md} lists, and a password in a file. */
@Thorough
class LoginTest {
    private final Deployment deployment = Deployment.threeDurable();

    @TempDir
    Path folder;

    @BeforeEach
    void addUser() {
        deployment.add(new RedisServer());
        askAll("ACL SETUSER app on " + String.join(" ", PrintedRights.of("redlock.md")));
    }

    @AfterEach
    void close() {
        deployment.close();
    }

    private void askAll(String command) {
        deployment.servers.forEach(server -> server.ask(command.split(" ", -1)));
    }

    private Map<String, String> setPassword(String password) throws IOException {
        askAll("ACL SETUSER app resetpass >" + password);
        return Map.of(
                "user",
                "app",
                "password-file",
                Files.writeString(folder.resolve("password"), password).toString());
    }

    @Test
    void aRunningClientFollowsARotation() throws Exception {
        try (LockClient client = LockClient.connect(deployment.text(0, 1, 2) + "?lease=3s", setPassword("first"))) {
            setPassword("second");
            askAll("CLIENT KILL USER app");
            try (Lease lease =
                    client.lock("x").tryAcquire(Duration.ofSeconds(30)).orElseThrow()) {
                assertThat(lease.isHeld()).isTrue();
            }
        }
    }

    @Test
    void readmissionAndReplacementAreNotRefused() throws Exception {
        Map<String, String> login = setPassword("secret");
        assertThat(RedlockLocks.replace(deployment.text(0, 1, 3), login))
                .singleElement()
                .asString()
                .endsWith("is retired");
        try (LockClient unused = LockClient.connect(deployment.text(0, 1, 3) + "?lease=3s", login)) {
            deployment.servers.get(0).ask("FLUSHALL");
            await().atMost(Duration.ofSeconds(30)).until(() -> Deployment.hasState(deployment.servers.get(0)));
        }
        deployment.servers.forEach(
                server -> assertThat((List<?>) server.ask("ACL", "LOG")).isEmpty());
    }

    /** Users that were set up for an earlier version lack both permissions. */
    @Test
    void replacementWorksWithoutPingAndHkeys() throws Exception {
        askAll("ACL SETUSER app -ping -hkeys");
        assertThat(RedlockLocks.replace(deployment.text(0, 1, 3), setPassword("secret")))
                .singleElement()
                .asString()
                .endsWith("votes after the longest lease");
    }
}
