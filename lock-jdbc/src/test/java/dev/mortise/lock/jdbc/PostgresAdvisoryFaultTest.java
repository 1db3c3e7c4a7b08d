package dev.mortise.lock.jdbc;

import dev.mortise.lock.RealTime;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;

/** Runs the advisory fault tests on PostgreSQL. The WAL writer is delayed, so a crash loses asynchronous commits. */
@RealTime
class PostgresAdvisoryFaultTest extends AdvisoryFaultSuite {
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
    AdvisoryFixture fixture() {
        return new PostgresFixture(server);
    }
}
