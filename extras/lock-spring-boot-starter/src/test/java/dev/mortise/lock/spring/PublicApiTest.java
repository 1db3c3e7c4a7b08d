package dev.mortise.lock.spring;

import dev.mortise.lock.PublicApi;
import java.io.IOException;
import org.junit.jupiter.api.Test;

class PublicApiTest {
    @Test
    void isReviewed() throws IOException {
        PublicApi.assertReviewed(Locked.class);
    }
}
