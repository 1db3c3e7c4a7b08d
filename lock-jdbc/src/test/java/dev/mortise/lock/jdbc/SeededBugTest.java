package dev.mortise.lock.jdbc;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.Seeds;
import dev.mortise.lock.Slow;
import dev.mortise.lock.tck.LockTck;
import org.junit.jupiter.api.Test;

/** A mistake that is put into the protocol, and what of the kit finds it; see {@link Seeds}. */
@Slow("tests the kit, not the store")
class SeededBugTest {
    private static final String OWNER = "l.owner = q.owner AND";

    /** The row of whoever came after it, too. */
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
