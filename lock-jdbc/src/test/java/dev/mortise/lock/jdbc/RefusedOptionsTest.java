package dev.mortise.lock.jdbc;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.mortise.lock.Lease;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.LockStoreException;
import java.io.IOException;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Users of Amazon RDS Proxy report that it refuses the start-up parameter {@code options}. A stand-in does that here. */
class RefusedOptionsTest {
    private static final String FEATURE_NOT_SUPPORTED = "0A000";

    private final PostgresServer server = PostgresServer.shared();

    private static LockClient connect(String url) {
        return LockClient.connect(url + "&user=test&table=refused_options&call-timeout=10s&lease=60s");
    }

    @ParameterizedTest
    @ValueSource(strings = {"advisory", "table"})
    void aClientLogsInWithoutThem(String strategy) throws Exception {
        try (OptionsRefusingProxy proxy = new OptionsRefusingProxy(server.port(), FEATURE_NOT_SUPPORTED);
                LockClient proxied = connect(proxy.url() + "&strategy=" + strategy);
                LockClient direct = connect(server.url() + "?strategy=" + strategy)) {
            try (Lease lease = proxied.lock("n").acquire()) {
                assertThat(direct.lock("n").tryAcquire()).isEmpty();
            }
            try (Lease lease = direct.lock("n").acquire()) {
                assertThat(proxied.lock("n").tryAcquire()).isEmpty();
            }
            assertThat(proxy.refusals()).isEqualTo(1);
        }
    }

    @Test
    void theUsersOwnOptionsAreNotDropped() throws IOException {
        try (OptionsRefusingProxy proxy = new OptionsRefusingProxy(server.port(), FEATURE_NOT_SUPPORTED)) {
            assertThatThrownBy(() -> connect(proxy.url() + "&options=-c%20work_mem%3D8MB"))
                    .isInstanceOf(LockStoreException.class)
                    .hasMessageContaining("Feature not supported");
        }
    }

    @Test
    void anotherErrorDoesNotMakeTheClientDropThem() throws IOException {
        try (OptionsRefusingProxy proxy = new OptionsRefusingProxy(server.port(), "28000")) {
            assertThatThrownBy(() -> connect(proxy.url())).isInstanceOf(LockStoreException.class);
        }
    }
}
