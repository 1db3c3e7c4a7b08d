package org.example.lock;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.mortise.lock.LockClient;
import java.util.List;
import org.junit.jupiter.api.Test;

/** What the TCK does not try: wrong URIs. */
class SqlProviderTest {
    @Test
    void aPathWithSettingsIsRefusedAndNotShown() throws Exception {
        try (H2Store store = H2Store.start()) {
            String uri = store.uri().orElseThrow();
            for (String wrong : List.of(
                    uri + ";IGNORECASE=TRUE",
                    uri + "%3BIGNORECASE=TRUE",
                    uri + ";PASSWORD=secret",
                    "sample:///without-a-host;PASSWORD=secret")) {
                String message = assertThrows(IllegalArgumentException.class, () -> LockClient.connect(wrong))
                        .getMessage();
                assertTrue(message.contains("must not contain ';'"), message);
                assertFalse(message.contains("secret"), message);
            }
        }
    }
}
