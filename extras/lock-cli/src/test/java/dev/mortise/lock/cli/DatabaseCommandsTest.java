package dev.mortise.lock.cli;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.Thorough;
import dev.mortise.lock.jdbc.MariaDbServer;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

/** {@code mortise prune}, and the commands on MySQL. */
@Thorough
class DatabaseCommandsTest extends CommandTest {
    @Test
    void pruneRefusesWhatItCannotPrune() throws Exception {
        Path missing = folder.resolve("missing.db");
        assertThat(ends(69, "prune", "--store", "jdbc:sqlite:" + missing).err()).contains("does not exist");
        assertThat(missing).doesNotExist();
        assertThat(ends(64, "prune", "--store", "redis://127.0.0.1:1").err()).contains("needs no pruning");
        assertThat(ends(64, "prune", "--older-than", "soon").err()).contains("--older-than");
    }

    @Test
    @Thorough("a second run of the kit on this store")
    void theCommandsWorkOnMySql() throws Exception {
        try (MariaDbServer server = MariaDbServer.mySql(Map.of())) {
            // On a busy machine, a new JVM's first TLS handshake can take the whole default call timeout.
            String store = server.url("test") + "?user=test&lease=2m&call-timeout=30s";
            Mortise run = ends(0, "run", "a", "--store", store, "--", "sh", "-c", "echo $MORTISE_TOKEN");
            assertThat(run.err()).isEmpty();
            // A lease's token is four times the store's.
            assertThat(run.out().strip()).isEqualTo(server.text("SELECT 4 * token FROM mortise_lock"));
            assertThat(ends(0, "status", "a", "--store", store).out()).contains("is free");

            assertThat(ends(0, "prune", "--store", store).out()).startsWith("deleted 0 rows");
            server.sql("UPDATE mortise_lock SET token = 1");
            assertThat(ends(0, "prune", "--store", store, "--older-than", "2 hours")
                            .out())
                    .startsWith("deleted 1 row");

            String fence = server.url("test") + "?user=test";
            String report = folder.resolve("report").toString();
            Mortise tck = Mortise.start(
                    processes, folder, "tck", fence, "--fence", fence, "--scenarios", "5", "--report", report);
            assertThat(tck.process.waitFor(5, TimeUnit.MINUTES)).as(tck::err).isTrue();
            assertThat(tck.exit()).as(tck.err() + tck.out()).isZero();
            assertThat(server.rows("SHOW DATABASES LIKE 'tck%'")).isEqualTo(List.of());
        }
    }
}
