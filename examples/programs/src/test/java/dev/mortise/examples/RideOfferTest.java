package dev.mortise.examples;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.RealTime;
import dev.mortise.lock.tck.testing.ServerProcess;
import java.util.List;
import org.junit.jupiter.api.Test;

@RealTime
class RideOfferTest extends Programs {
    @Test
    void theOfferOfAPausedDispatcherCannotBeAcceptedLate() throws Exception {
        String store = redis();
        ServerProcess paused = start(RideOffer.class, store, "--rides", "4", "--work", "8s");
        awaitOutput(paused, "offering ");
        paused.signal("STOP");

        List<ServerProcess> others = List.of(
                start(RideOffer.class, store, "--rides", "4", "--work", "200ms"),
                start(RideOffer.class, store, "--rides", "4", "--work", "200ms"));
        others.forEach(Programs::awaitExit);
        paused.signal("CONT");

        awaitOutput(paused, "rejected: ");
        assertThat(column("SELECT ride FROM assignments")).hasSize(4).doesNotHaveDuplicates();
        assertThat(column("SELECT driver FROM assignments")).doesNotHaveDuplicates();
    }
}
