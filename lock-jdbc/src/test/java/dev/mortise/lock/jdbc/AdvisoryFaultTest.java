package dev.mortise.lock.jdbc;

import dev.mortise.lock.RealTime;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;

/** On PostgreSQL. What was committed and need not wait for the disk is lost with the memory, if the server loses that. */
@RealTime
class AdvisoryFaultTest extends AdvisoryFaults {
    private static PostgresServer server;

    @BeforeAll
    static void start() {
        server = new PostgresServer("wal_writer_delay=10s");
    }

    @AfterAll
    static void stop() {
        server.close();
    }

    @Override
    AdvisoryScene scene() {
        return new Scene(server);
    }
}
