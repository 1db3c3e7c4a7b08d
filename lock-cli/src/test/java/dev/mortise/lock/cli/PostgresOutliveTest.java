package dev.mortise.lock.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.Slow;
import dev.mortise.lock.jdbc.PostgresServer;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** {@code mortise run} on PostgreSQL, by its default strategy: the advisory lock. */
@Slow("rules 3.1, 6.2 and 6.8 cover the store; OutliveTest covers the guardian; adds the two together")
class PostgresOutliveTest extends OutliveContract {
    private final PostgresServer server = new PostgresServer();

    @AfterEach
    void stop() {
        server.close();
    }

    @Override
    List<String> store() {
        return List.of("--store", server.url(), "-o", "user=test");
    }

    /** The release and the client's close each wait up to a call timeout, which is a quarter of the lease. */
    @Override
    int endedWithin() {
        return super.endedWithin() + LEASE / 4;
    }

    @Override
    void loseStore() {
        server.signal("STOP");
    }

    @Override
    void bringStoreBack() {
        server.signal("CONT");
    }

    /** The server lists the advisory lock of the holder's session. */
    @Test
    void isAnAdvisoryLock() throws Exception {
        String held = "SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND granted";
        Mortise holder = start(holder());
        assertThat(server.text(held)).isEqualTo("1");
        Processes.signal("TERM", holder.pid());
        holder.exit();
        processes.awaitNone(Mortise.LONG);
        // The server notices the closed connection asynchronously.
        await().untilAsserted(() -> assertThat(server.text(held)).isEqualTo("0"));
    }

    /** The server terminates the holder's session. The row still names the holder, so the next command must wait. */
    @Test
    void sessionEndedUnderTheCommand() throws Exception {
        ProcessBuilder words = Mortise.builder(
                processes,
                folder,
                "run",
                "x",
                "--lease",
                LEASE + "s",
                "--store",
                server.url(),
                "-o",
                "user=test",
                "--",
                "sh",
                "-c",
                "echo in $MORTISE_TOKEN; echo $MORTISE_TOKEN >>\"$0\"; sleep 3; echo $MORTISE_TOKEN >>\"$0\"; echo done",
                log().toString());
        Mortise holder = start(words);
        assertThat(server.rows(
                        "SELECT pg_terminate_backend(pid) FROM pg_locks WHERE locktype = 'advisory' AND granted"))
                .hasSize(1);
        Mortise next = next();
        assertThat(next.exit()).as(next.err()).isZero();
        assertThat(seen()).as("still alive when the next command began").isEmptyFile();
        assertThat(holder.exit()).as(holder.err()).isIn(0, 75);
    }

    @Test
    void noStore() throws Exception {
        server.kill();
        assertUnreachable(server.url());
    }
}
