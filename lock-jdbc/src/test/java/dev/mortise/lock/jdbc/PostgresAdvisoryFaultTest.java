package dev.mortise.lock.jdbc;

import dev.mortise.lock.Thorough;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeAll;

/** Runs the advisory fault tests on PostgreSQL. The WAL writer is delayed, so a crash loses asynchronous commits. */
@Thorough
class PostgresAdvisoryFaultTest extends AdvisoryFaultSuite {
    @AutoClose
    private static PostgresServer server;

    @BeforeAll
    static void start() {
        server = new PostgresServer("wal_writer_delay=10s");
    }

    @Override
    AdvisoryFixture fixture() {
        return new PostgresFixture(server);
    }
}
