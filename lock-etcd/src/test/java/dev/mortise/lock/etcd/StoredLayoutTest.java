package dev.mortise.lock.etcd;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class StoredLayoutTest {
    /** A client that encodes a name differently does not exclude released clients. */
    @Test
    void namesAreStoredAsInTheRelease() {
        assertThat(StoredLayout.of("p", ".A /{b}%:\t\u00fc").of("o")).isEqualTo("p//.A%20%2F{b}%25:%09%C3%BC/o");
    }
}
