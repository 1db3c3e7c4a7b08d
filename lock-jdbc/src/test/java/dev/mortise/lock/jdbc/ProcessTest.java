package dev.mortise.lock.jdbc;

import static dev.mortise.lock.jdbc.TestStore.acquire;
import static dev.mortise.lock.jdbc.TestStore.claim;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.ChildJvm;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.tck.Faults;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.Parameter;
import org.junit.jupiter.params.ParameterizedClass;
import org.junit.jupiter.params.provider.EnumSource;

/**
 * Kills and pauses client processes that call the store without a break, once for each protocol. The processes of the
 * kit's schedules mostly wait, so a signal seldom finds one inside a commit.
 */
@ParameterizedClass
@EnumSource(
        value = TestStore.Kind.class,
        names = {"SQLITE", "POSTGRESQL", "POSTGRESQL_ADVISORY", "MARIADB_ADVISORY"})
@Thorough
class ProcessTest {
    @Parameter
    TestStore.Kind kind;

    private static final int NAMES = 3;
    private static final int KILLS = TestStore.times(3, 18);

    private final History history = new History();
    private final Map<String, History.Hold> holds = new HashMap<>();
    private final int[] lines = new int[3];
    private int grants;

    /**
     * Three processes contend for three names. They are paused for longer than their leases, killed at random (even
     * inside a commit), and replaced. No two leases overlap, tokens grow, and a killed holder's lock expires.
     */
    @Test
    void killedAtAnyMoment(@TempDir Path folder) throws Exception {
        Random random = new Random(7);
        try (TestStore store = kind.open(folder)) {
            LockBackend client = store.client(Duration.ofSeconds(20));
            ChildJvm[] children = new ChildJvm[lines.length];
            try {
                for (int i = 0; i < children.length; i++) {
                    children[i] = start(store, "c" + i);
                }
                for (int kill = 0; kill < KILLS || grants <= 10 * KILLS; kill++) {
                    int victim = kill % children.length;
                    int told = random.nextInt(25) + 2;
                    await().pollInterval(Duration.ofMillis(1))
                            .atMost(Duration.ofSeconds(60))
                            .until(() -> {
                                listen(children);
                                return lines[victim] >= told;
                            });
                    if (kill % 4 == 0) {
                        // Pause a process for longer than its lease, possibly inside a commit, and then resume it.
                        ChildJvm stopped = children[(victim + 1) % children.length];
                        Faults.signal("STOP", stopped.pid());
                        long until = System.nanoTime() + 400_000_000;
                        await().pollInterval(Duration.ofMillis(1)).until(() -> {
                            listen(children);
                            return System.nanoTime() > until;
                        });
                        Faults.signal("CONT", stopped.pid());
                    }
                    children[victim].kill();
                    drain(children[victim]);
                    lines[victim] = 0;
                    // A name can still be acquired while the other processes run.
                    Claim claim = claim("n" + kill % NAMES, Duration.ofMillis(150));
                    await().pollInterval(Duration.ofMillis(1))
                            .atMost(Duration.ofSeconds(20))
                            .until(() -> take(client, claim));
                    listen(children);
                    children[victim] = start(store, "c" + victim + "-" + kill);
                }
            } finally {
                for (ChildJvm child : children) {
                    if (child != null) {
                        child.kill();
                        drain(child);
                    }
                }
            }
            // After all processes are dead, every name becomes free.
            for (int name = 0; name < NAMES; name++) {
                Claim claim = claim("n" + name);
                await().pollInterval(Duration.ofMillis(1))
                        .until(() -> acquire(client, claim).isPresent());
            }
            if (kind == TestStore.Kind.SQLITE) {
                assertThat(store.number("SELECT count(*) FROM pragma_integrity_check WHERE integrity_check <> 'ok'"))
                        .isZero();
            }
        }
        history.check();
    }

    private boolean take(LockBackend client, Claim claim) {
        Grant grant = acquire(client, claim).orElse(null);
        if (grant == null) {
            return false;
        }
        History.Hold hold = history.begins(grant);
        hold.endsBefore(System.nanoTime());
        client.release(claim);
        return true;
    }

    private static ChildJvm start(TestStore store, String word) throws IOException {
        List<String> arguments = new ArrayList<>(List.of(word, String.valueOf(NAMES)));
        arguments.addAll(store.arguments());
        return ChildJvm.start(Contender.class, arguments.toArray(String[]::new));
    }

    private void listen(ChildJvm[] children) {
        for (int i = 0; i < children.length; i++) {
            String line = children[i].line(Duration.ofMillis(1));
            if (line != null) {
                note(line);
                lines[i]++;
            }
        }
    }

    private void drain(ChildJvm child) throws IOException {
        child.rest().forEach(this::note);
    }

    private void note(String line) {
        String[] words = line.split(" ", -1);
        switch (words[0]) {
            case "READY" -> {}
            case "GRANT" -> {
                grants++;
                holds.put(
                        words[1] + words[2],
                        history.begins(
                                words[1],
                                Long.parseLong(words[2]),
                                Long.parseLong(words[3]),
                                Long.parseLong(words[4])));
            }
            case "RENEW" -> holds.get(words[1] + words[2]).renewed(Long.parseLong(words[3]));
            case "RELEASE" -> holds.get(words[1] + words[2]).endsBefore(Long.parseLong(words[3]));
            default -> {
                // A killed process's last line may be truncated.
                assertThat("GRANT RENEW RELEASE READY").as(line).contains(words[0]);
            }
        }
    }
}
