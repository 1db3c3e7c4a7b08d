package dev.mortise.examples;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.Thorough;
import dev.mortise.lock.tck.testing.ServerProcess;
import java.util.List;
import org.junit.jupiter.api.Test;

@Thorough
class AuctionTest extends Programs {
    @Test
    void helpListsTheOptions() {
        ServerProcess help = start(Auction.class, sqlite(), "--help");
        awaitExit(help);
        assertThat(help.log()).contains("--rounds 5", "--store").doesNotContain("the highest bid");
    }

    @Test
    void aBidderThatWasPausedPastItsLeaseIsRejected() throws Exception {
        String store = redis();
        ServerProcess paused = start(Auction.class, store, "--rounds", "1", "--work", "8s");
        awaitOutput(paused, "the highest bid is 0");
        paused.signal("STOP");

        List<ServerProcess> others = List.of(
                start(Auction.class, store, "--rounds", "3", "--work", "20ms"),
                start(Auction.class, store, "--rounds", "3", "--work", "20ms"));
        others.forEach(Programs::awaitExit);
        paused.signal("CONT");

        awaitOutput(paused, "rejected: ");
        assertThat(column("SELECT amount FROM bids ORDER BY rowid")).containsExactly("1", "2", "3", "4", "5", "6");
    }
}
