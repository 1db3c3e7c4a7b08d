package dev.mortise.lock.redlock;

import dev.mortise.lock.PublicApi;
import java.io.IOException;
import org.junit.jupiter.api.Test;

class PublicApiTest {

    /** Every change to a public type or member must be recorded in {@code public-api.txt}. */
    @Test
    void isReviewed() throws IOException {
        PublicApi.assertReviewed(RedlockLocks.class);
    }
}
