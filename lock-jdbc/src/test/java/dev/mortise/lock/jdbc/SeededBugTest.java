package dev.mortise.lock.jdbc;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.Seeds;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.tck.LockTck;
import org.junit.jupiter.api.Test;

/** Checks that the kit finds a bug that is seeded into the protocol; see {@link Seeds}. */
@Thorough("tests the kit, not the store")
class SeededBugTest {
    private static final String OWNER = "l.owner = q.owner AND";

    /** The seeded release ignores the owner, so it also frees a successor's row. */
    @Test
    void anAdvisoryReleaseThatClearsTheSuccessorsRow() throws Exception {
        Seeds.assertFound(() -> LockTck.broken(
                        TableStore.of(
                                "PostgreSQL, advisory locks, and a mistake",
                                environment -> new PostgresServer(environment),
                                (server, port) -> new PostgresStore(server, port, "advisory"),
                                connection -> TestStore.rewriting(connection, SeededBugTest::careless)),
                        "1.1",
                        "2.1",
                        "2.5")
                .keySet());
    }

    private static String careless(String sql) {
        if (!sql.startsWith("UPDATE") || !sql.contains("SET owner = NULL")) {
            return sql;
        }
        assertThat(sql).contains(OWNER);
        return sql.replace(OWNER, "(" + OWNER.replace(" AND", "") + " OR TRUE) AND");
    }
}
