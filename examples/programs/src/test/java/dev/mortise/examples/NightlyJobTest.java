package dev.mortise.examples;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.Thorough;
import dev.mortise.lock.tck.testing.ServerProcess;
import java.time.Instant;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

@Thorough
class NightlyJobTest extends Programs {
    private static final Instant FIRST = Instant.parse("2020-01-01T02:00:00Z");

    private ServerProcess server(String rounds, String work) {
        return start(NightlyJob.class, sqlite(), "--first", FIRST.toString(), "--rounds", rounds, "--work", work);
    }

    @Test
    void eachSlotIsCompletedOnceDespiteAKilledServerAndAFailedWrite() throws Exception {
        ServerProcess killed = server("1", "10m");
        awaitOutput(killed, "started " + FIRST);
        failWrites("INSERT ON reports");
        ServerProcess failing = server("1", "0");
        killed.kill();
        awaitOutput(failing, "failed " + FIRST + ": .*disk full");
        repairWrites();

        List<ServerProcess> others = List.of(server("5", "200ms"), server("5", "200ms"));
        others.forEach(Programs::awaitExit);

        List<String> slots = Stream.iterate(FIRST, slot -> slot.plusSeconds(2))
                .limit(5)
                .map(Instant::toString)
                .toList();
        assertThat(column("SELECT slot FROM reports ORDER BY rowid")).isEqualTo(slots);
        assertThat(slots(others, "RAN")).containsExactlyInAnyOrderElementsOf(slots);
        assertThat(slots(others, "ALREADY_DONE")).containsExactlyInAnyOrderElementsOf(slots);
    }

    private static List<String> slots(List<ServerProcess> servers, String outcome) {
        return servers.stream()
                .flatMap(server -> server.log().lines())
                .filter(line -> line.startsWith(outcome + " "))
                .map(line -> line.substring(outcome.length() + 1))
                .toList();
    }
}
