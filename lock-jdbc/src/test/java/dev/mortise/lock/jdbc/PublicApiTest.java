package dev.mortise.lock.jdbc;

import dev.mortise.lock.PublicApi;
import java.io.IOException;
import org.junit.jupiter.api.Test;

class PublicApiTest {

    /** Every change of the public API must be recorded in {@code public-api.txt}. */
    @Test
    void isReviewed() throws IOException {
        PublicApi.assertReviewed(JdbcFence.class);
    }
}
