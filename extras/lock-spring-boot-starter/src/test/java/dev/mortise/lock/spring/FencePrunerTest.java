package dev.mortise.lock.spring;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.jdbc.JdbcFence;
import dev.mortise.lock.spring.FencedOnceTest.Bank;
import dev.mortise.lock.spring.internal.transaction.FencePruner;
import java.sql.Connection;
import java.sql.SQLException;
import java.time.Duration;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicInteger;
import javax.sql.DataSource;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.springframework.boot.jdbc.autoconfigure.DataSourceTransactionManagerAutoConfiguration;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.boot.transaction.autoconfigure.TransactionAutoConfiguration;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.jdbc.datasource.SingleConnectionDataSource;

/** The deletion of old events' rows in the background. */
class FencePrunerTest extends Fixture {
    private final String url = "jdbc:h2:mem:" + UUID.randomUUID();
    private final DataSource database = new DriverManagerDataSource(url + ";DB_CLOSE_DELAY=-1");
    private final JdbcTemplate admin = new JdbcTemplate(database);

    /** Makes a pass every few milliseconds. */
    static ApplicationContextRunner eager(ApplicationContextRunner application) {
        Duration pause = Duration.ofMillis(5);
        return application.withBean(
                "eagerPruner", FencePruner.class, () -> new FencePruner(pause, pause), bean -> bean.setPrimary(true));
    }

    private ApplicationContextRunner over(DataSource source, Class<?> bean) {
        return eager(application(
                        DataSourceTransactionManagerAutoConfiguration.class, TransactionAutoConfiguration.class))
                .withBean(DataSource.class, () -> source)
                .withBean(bean);
    }

    private static boolean hasThread() {
        return Thread.getAllStackTraces().keySet().stream()
                .anyMatch(thread -> thread.getName().equals("mortise-fence-prune"));
    }

    private List<String> rows() {
        return admin.queryForList("SELECT resource FROM mortise_fence", String.class);
    }

    @BeforeEach
    void addAnOldEvent() throws SQLException {
        new JdbcFence().createTable(database);
        admin.update("INSERT INTO mortise_fence VALUES ('payment:0#once', 4), ('payment:0#once done', 2)");
    }

    @Test
    void oldRowsGoWithoutACallAndTheThreadEndsWithTheApplication() {
        over(database, Bank.class).run(context -> {
            await().until(() -> rows().isEmpty());
            context.getBean(Bank.class).pay(1, () -> {});
            context.getBean(Bank.class).pay(2, () -> {});
            admin.update("UPDATE mortise_fence SET token = 2 WHERE resource = 'payment:1#once done'");
            await().untilAsserted(() -> assertThat(rows()).containsOnly("payment:2#once", "payment:2#once done"));
        });
        await().until(() -> !hasThread());
        assertThat(log.warnings("mortise_fence")).isEmpty();
    }

    @Test
    void anApplicationWithoutSuchAMethodHasNoThread() {
        await().until(() -> !hasThread());
        over(database, Calls.class).run(context -> {
            context.getBean(Calls.class).impatient("a");
            assertThat(hasThread()).isFalse();
        });
    }

    @Test
    void withoutTheRightItWarnsOnceAndEverythingElseWorks() {
        admin.execute("CREATE USER clerk PASSWORD 'clerk'; GRANT SELECT, INSERT, UPDATE ON mortise_fence TO clerk");
        AtomicInteger statements = new AtomicInteger();
        DataSource limited = new DriverManagerDataSource(url, "clerk", "clerk") {
            @Override
            public Connection getConnection() throws SQLException {
                statements.incrementAndGet();
                return super.getConnection();
            }
        };
        over(limited, Bank.class).run(context -> {
            await().until(() -> statements.get() > 30);
            AtomicInteger runs = new AtomicInteger();
            context.getBean(Bank.class).pay(1, runs::incrementAndGet);
            store.evict("payment:1#once");
            context.getBean(Bank.class).pay(1, runs::incrementAndGet);
            assertThat(runs).hasValue(1);
            assertThat(log.warnings("mortise_fence")).singleElement().asString().contains("DELETE right");

            admin.execute("GRANT DELETE ON mortise_fence TO clerk");
            await().until(() -> rows().size() == 2);
        });
    }

    @Test
    void aConnectionThatAllThreadsShareIsLeftAlone() {
        over(new SingleConnectionDataSource(url, true), Bank.class).run(_ -> {
            await().until(() -> log.warnings("all threads one connection").size() == 1);
            assertThat(rows()).hasSize(2);
        });
    }
}
