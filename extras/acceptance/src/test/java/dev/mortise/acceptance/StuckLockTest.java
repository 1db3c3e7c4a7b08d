package dev.mortise.acceptance;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.Thorough;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Frees the lock of a hung fenced method with the commands of {@code docs/stuck-lock.md}. Only the addresses and ids differ. */
@Thorough
class StuckLockTest {
    private static final String PAGE = "stuck-lock.md";
    private static final Duration PATIENCE = Duration.ofSeconds(60);

    @TempDir
    private static Path folder;

    private static Path jar;

    @BeforeAll
    @Timeout(900)
    static void build() throws Exception {
        jar = Shop.build(folder, "jdbc");
        shell("./mortise --version");
    }

    private static String shell(String script) throws Exception {
        return PrivateMaven.exec(folder, "sh", "-c", "cd \"$0\"\n" + script, PrivateMaven.ROOT.toString());
    }

    /** Only PostgreSQL lets the application's own role do this. */
    private static List<String> administer(Shop shop, String query) throws SQLException {
        return shop.url.contains("postgresql")
                ? shop.column(query)
                : shop.server.rows(query).stream().map(List::getFirst).toList();
    }

    @ParameterizedTest
    @ValueSource(strings = {"postgresql", "mariadb", "mysql"})
    void theNextDepositSucceedsAfterThePagesSteps(String database) throws Exception {
        try (Shop shop = new Shop(jar, database);
                Connection bystander = shop.connect();
                Statement idle = bystander.createStatement()) {
            RunningJar instance = shop.start("--mortise.data-source=dataSource", "--mortise.options.lease=6s");
            assertThat(instance.send("/deposits/42/100").join()).isEqualTo("balance 100");
            assertThat(instance.send("/deposits/43/100").join()).isEqualTo("balance 100");
            // An idle transaction that holds another row of the fence's table, and blocks nobody.
            bystander.setAutoCommit(false);
            assertThat(idle.executeUpdate("UPDATE mortise_fence SET token = token + 1 WHERE resource = 'account:43'"))
                    .isOne();
            Shop.hang(instance, "/deposits/42/5?hang=true", "in a deposit");
            assertThat(instance.send("/deposits/42/1").join())
                    .contains("LockBusyException", "mortise status")
                    .doesNotContain("secret");

            List<String> find = SpringGuide.blocks(PAGE, "1. Find the lock", "sh");
            assertThat(shell(find.get(0).replace("8080", Integer.toString(instance.port()))))
                    .contains("account:42", "\"since\"");
            String look = find.get(1).replace("jdbc:postgresql://localhost/app", shop.url);
            assertThat(shell(look)).contains("'account:42' is held by", "it has been held for");

            String dump = SpringGuide.blocks(PAGE, "2. See what the holder is doing", "sh")
                    .getFirst()
                    .replace("4711", Long.toString(instance.pid()))
                    .replace("/tmp/", folder + "/" + database);
            shell(dump);
            assertThat(folder.resolve(database + "threads.txt")).content().contains("LockedCall", "Deposits.deposit");

            shell(look
                    + SpringGuide.blocks(PAGE, "4. Otherwise, break the lock", "sh")
                            .getFirst());
            await().atMost(PATIENCE).until(() -> shell(look + "true").contains("'account:42' is free"));
            assertThat(instance.send("/deposits/42/1").join()).contains("stayed locked", "docs/" + PAGE);

            List<String> sql = SpringGuide.blocks(PAGE, "5. End the blocking transaction", "sql");
            int first = database.equals("postgresql") ? 0 : 2;
            CompletableFuture<String> waiting = instance.send("/deposits/42/10");
            List<String> blockers = await().atMost(PATIENCE)
                    .pollInterval(Duration.ofMillis(500))
                    .until(() -> administer(shop, sql.get(first)), pids -> !pids.isEmpty());
            assertThat(blockers).hasSize(1);
            String end = sql.get(first + 1).replace("1234", blockers.getFirst());
            if (first == 0) {
                assertThat(shop.column(end)).containsExactly("t");
            } else {
                shop.server.sql(end);
            }

            assertThat(waiting.join()).isEqualTo("balance 110");
            assertThat(instance.send("/deposits/42/10").join()).isEqualTo("balance 120");
            bystander.commit();
        }
    }
}
