package dev.mortise.lock.spring.integration;

import dev.mortise.lock.PublicApi;
import java.io.IOException;
import org.junit.jupiter.api.Test;

class PublicApiTest {
    @Test
    void isReviewed() throws IOException {
        PublicApi.assertReviewed(MortiseLockRegistry.class);
    }
}
