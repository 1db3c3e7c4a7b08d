package dev.mortise.lock.jdbc.internal.sql;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class StoredLayoutTest {
    /** A client that encodes a name differently does not exclude released clients. */
    @Test
    void namesAreStoredAsInTheRelease() {
        assertThat(StoredLayout.encode(".A /{b}%:\t\u00fc")).isEqualTo(".A%20/{b}%25:%09%C3%BC");
    }
}
