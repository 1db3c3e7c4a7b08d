package dev.mortise.lock.cli.release;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;

/** The recipes between two versions. {@link MixedReleaseTest} runs each scenario in both directions. */
record MixedRecipes(ApplicationProcess one, ApplicationProcess other) {
    void shareReservations() throws IOException {
        for (String end : new String[] {"complete ", "cancel "}) {
            String id = one.call("offer ride");
            assertThat(other.call("offer ride")).isEqualTo("refused");
            assertThat(other.call("try ride2 0")).isEqualTo("refused");
            assertThat(other.call("extend " + id)).isEqualTo("DONE");
            assertThat(one.call("remains " + id)).isEqualTo("true");
            assertThat(other.call(end + id)).isEqualTo("DONE");
            assertThat(one.call("complete " + id)).isEqualTo("ENDED");
        }
    }

    /** The names are not reserved yet, so only the flag in the guard's owner id says that the reservation has not ended. */
    void seeAReservationThatIsOpening() throws IOException {
        String id = one.call("opening tour");
        assertThat(other.call("remains " + id)).isEqualTo("true");
        assertThat(one.call("opened")).isEqualTo("true");
        assertThat(other.call("cancel " + id)).isEqualTo("DONE");
        assertThat(other.call("remains " + id)).isEqualTo("false");
    }

    void sharePermits() throws IOException {
        assertThat(one.number("permit pool")).isPositive();
        assertThat(other.number("permit pool")).isPositive();
        assertThat(other.call("permit pool 100")).as("a third of two permits").isEqualTo("refused");
        other.send("permit pool");
        leave(one);
        assertThat(Long.parseLong(other.response())).isPositive();
        leave(other);
        leave(other);
    }

    void shareASharedLock() throws IOException {
        long read = Math.max(one.number("read page"), other.number("read page"));
        leave(other);
        assertThat(other.call("write page 100")).isEqualTo("refused");
        other.send("write page");
        leave(one);
        long written = Long.parseLong(other.response());
        assertThat(written).isGreaterThan(read);
        assertThat(one.call("read page 100")).isEqualTo("refused");
        assertThat(one.call("write page 100")).isEqualTo("refused");
        leave(other);
        assertThat(one.number("read page")).isGreaterThan(written);
        leave(one);
    }

    private static void leave(ApplicationProcess holder) throws IOException {
        assertThat(holder.call("leave")).isEqualTo("true");
    }
}
