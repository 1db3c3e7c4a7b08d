package dev.mortise.lock.cli;

import dev.mortise.lock.Slow;
import dev.mortise.lock.jdbc.MariaDbServer;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** {@code mortise run} on MariaDB, by its default strategy: the advisory lock. */
@Slow("rules 3.1, 6.2 and 6.8 cover the store; OutliveTest covers the guardian; adds the two together")
class MariaDbOutliveTest extends OutliveContract {
    private final MariaDbServer server = new MariaDbServer();

    @AfterEach
    void stop() {
        server.close();
    }

    @Override
    List<String> store() {
        return List.of("--store", server.url("test"), "-o", "user=test");
    }

    /** The release and the client's close each wait up to a call timeout, which is a quarter of the lease. */
    @Override
    int endedWithin() {
        return super.endedWithin() + LEASE / 4;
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
        assertUnreachable(server.url("test"));
    }
}
