package dev.mortise.examples;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.Thorough;
import dev.mortise.lock.tck.testing.ServerProcess;
import java.util.List;
import org.junit.jupiter.api.Test;

@Thorough
class RideOfferTest extends Programs {
    private static final String TAKEN = "409 the ride or the driver is taken";

    @Test
    void oneOfASimultaneousAcceptAndDeclineWins() throws Exception {
        String first = url(start(RideOffer.class, sqlite(), "--hold", "10m"), "dispatcher");
        String second = url(start(RideOffer.class, sqlite(), "--hold", "10m"), "dispatcher");
        for (int i = 0; i < 10; i++) {
            String pair = "/offer/" + i + "/" + i;
            String offer = post(first + pair);

            List<String> replies = postAtOnce(RETRY, first + "/accept/" + offer, second + "/decline/" + offer);

            String state = column("SELECT state FROM offers WHERE id = '" + offer + "'")
                    .get(0);
            boolean accepted = state.equals("accepted");
            assertThat(replies)
                    .isEqualTo(accepted ? List.of("accepted", "409 accepted") : List.of("409 declined", "declined"));
            assertThat(post(second + pair)).matches(accepted ? TAKEN : ID);
        }
    }

    @Test
    void anOfferOutlivesItsDispatcherAndAFailedWrite() throws Exception {
        ServerProcess killed = start(RideOffer.class, sqlite(), "--hold", "10m");
        String offer = post(url(killed, "dispatcher") + "/offer/1/ann");
        killed.kill();
        String survivor = url(start(RideOffer.class, sqlite(), "--hold", "10m"), "dispatcher");

        failWrites("UPDATE ON offers");
        assertThat(post(survivor + "/decline/" + offer)).isEqualTo(RETRY);
        repairWrites();
        assertThat(post(survivor + "/offer/1/bob")).isEqualTo(TAKEN);
        assertThat(post(survivor + "/offer/2/ann")).isEqualTo(TAKEN);
        assertThat(post(survivor + "/decline/" + offer)).isEqualTo("declined");

        String next = post(survivor + "/offer/1/bob");
        assertThat(post(survivor + "/accept/" + offer)).isEqualTo("409 declined");
        assertThat(post(survivor + "/accept/" + next)).isEqualTo("accepted");
        assertThat(post(survivor + "/accept/" + next)).isEqualTo("accepted");
        assertThat(post(survivor + "/offer/2/ann")).matches(ID);
        assertThat(column("SELECT driver FROM offers WHERE state = 'accepted'")).containsExactly("driver/bob");
    }

    @Test
    void anUnansweredOfferTimesOut() throws Exception {
        ServerProcess killed = start(RideOffer.class, sqlite(), "--hold", "1s");
        String offer = post(url(killed, "dispatcher") + "/offer/1/ann");
        killed.kill();
        String survivor = url(start(RideOffer.class, sqlite(), "--hold", "10m"), "dispatcher");

        String next = postWhile(TAKEN, survivor + "/offer/1/bob");

        assertThat(post(survivor + "/accept/" + offer)).isEqualTo("409 timed out");
        assertThat(post(survivor + "/accept/" + next)).isEqualTo("accepted");
        assertThat(post(survivor + "/offer/2/ann")).matches(ID);
        assertThat(column("SELECT driver FROM offers WHERE state = 'accepted'")).containsExactly("driver/bob");
    }
}
