package dev.mortise.lock.redis;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class StoredLayoutTest {
    /** A client that encoded names differently would not exclude clients of published versions. */
    @Test
    void namesAreStoredAsInTheRelease() {
        assertThat(StoredLayout.of("p", ".A /{b}%:\t\u00fc").lock()).isEqualTo("p:{.A%20/%7Bb%7D%25:%09%C3%BC}:lock");
    }
}
