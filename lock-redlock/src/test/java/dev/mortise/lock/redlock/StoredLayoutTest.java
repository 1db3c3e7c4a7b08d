package dev.mortise.lock.redlock;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class StoredLayoutTest {
    /** A client that encoded names differently would not exclude clients of published versions. */
    @Test
    void namesAreStoredAsInTheRelease() {
        assertThat(StoredLayout.lock(".A /{b}%:\t\u00fc")).isEqualTo("mortise:redlock:lock:.A%20/{b}%25:%09%C3%BC");
    }
}
