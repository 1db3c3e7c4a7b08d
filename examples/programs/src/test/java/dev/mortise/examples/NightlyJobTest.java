package dev.mortise.examples;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.RealTime;
import dev.mortise.lock.tck.testing.ServerProcess;
import java.util.List;
import org.junit.jupiter.api.Test;

@RealTime
class NightlyJobTest extends Programs {
    @Test
    void noSlotStartsTwiceAndTheJobOutlivesAKilledServer() throws Exception {
        ServerProcess killed = start(NightlyJob.class, sqlite(), "--every", "500ms", "--work", "10m");
        String unfinished = awaitOutput(killed, "started (\\S+)\n");
        killed.kill();

        List<ServerProcess> others = List.of(
                start(NightlyJob.class, sqlite(), "--every", "500ms", "--rounds", "1000"),
                start(NightlyJob.class, sqlite(), "--every", "500ms", "--rounds", "1000"));
        await().atMost(PATIENCE)
                .until(() -> slots(others, "finished").stream()
                                .filter(slots(others, "skipped")::contains)
                                .count()
                        >= 4);
        others.forEach(ServerProcess::kill);

        assertThat(slots(others, "started")).doesNotHaveDuplicates().doesNotContain(unfinished);
        assertThat(column("SELECT slot FROM reports")).doesNotHaveDuplicates().containsAll(slots(others, "finished"));
    }

    private static List<String> slots(List<ServerProcess> servers, String event) {
        return servers.stream()
                .flatMap(server -> server.log().lines())
                .filter(line -> line.startsWith(event + " "))
                .map(line -> line.substring(event.length() + 1))
                .toList();
    }
}
