package dev.mortise.lock.cli;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.Slow;
import dev.mortise.lock.zookeeper.ZooKeeperServer;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** {@code mortise run} on one ZooKeeper. */
@Slow("rules 3.1, 6.2 and 6.8 cover the store; OutliveTest covers the guardian; adds the two together")
class ZooKeeperOutliveTest extends OutliveContract {
    private final ZooKeeperServer server =
            new ZooKeeperServer("tickTime=200", "minSessionTimeout=400", "maxSessionTimeout=60000");

    @AfterEach
    void stop() {
        server.close();
    }

    @Override
    List<String> store() {
        return List.of("--store", "zookeeper://127.0.0.1:" + server.port());
    }

    /** The declared bound is two and a half leases, because a session lasts twice as long as its leases. */
    @Override
    int freedWithin() {
        return 5 * LEASE / 2 + 2;
    }

    /**
     * ZooKeeper's client waits up to a second before it reconnects and learns that its session expired. Mortise may
     * therefore also report an unacknowledged release.
     */
    @Override
    void assertNoOtherError(String err) {
        if (err.lines().count() > 1) {
            assertThat(err).contains("did not acknowledge the release of x by");
        }
    }

    /** The client also waits up to a call timeout, a quarter of the lease, to close its session. */
    @Override
    int endedWithin() {
        return super.endedWithin() + LEASE / 4 + 1;
    }

    @Override
    void loseStore() {
        server.signal("STOP");
    }

    @Override
    void bringStoreBack() {
        server.signal("CONT");
    }

    @Test
    void noStore() throws Exception {
        server.kill();
        assertUnreachable("zookeeper://127.0.0.1:" + server.port());
    }
}
