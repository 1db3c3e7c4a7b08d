package dev.mortise.lock.tck;

import dev.mortise.lock.PublicApi;
import java.io.IOException;
import org.junit.jupiter.api.Test;

class PublicApiTest {

    /** Every change to a public type or member needs a matching change in {@code public-api.txt}. */
    @Test
    void isReviewed() throws IOException {
        PublicApi.assertReviewed(LockTck.class);
    }
}
