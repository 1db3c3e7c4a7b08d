package dev.mortise.lock;

import java.io.IOException;
import org.junit.jupiter.api.Test;

class PublicApiTest {

    /** Every change of a public type or member must be recorded in {@code public-api.txt}. */
    @Test
    void isReviewed() throws IOException {
        PublicApi.assertReviewed(LockException.class);
    }
}
