package dev.mortise.lock.spring;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatNoException;

import dev.mortise.lock.LockClient;
import java.io.PrintWriter;
import java.io.StringWriter;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Qualifier;
import org.springframework.context.support.GenericApplicationContext;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.transaction.annotation.Transactional;

/** The samples of {@code docs/spring/client.md}. */
class ClientSamplesTest extends Applications {
    static class Ledger {
        private final JdbcTemplate jdbc;

        Ledger(JdbcTemplate jdbc) {
            this.jdbc = jdbc;
        }

        @Transactional
        public void book(String id, long amount) {
            long balance = jdbc.queryForObject("SELECT balance FROM account WHERE name = ?", Long.class, id);
            jdbc.update("UPDATE account SET balance = ? WHERE name = ?", balance + amount, id);
        }
    }

    static class Shop {
        private final LockClient locks;
        private final Ledger ledger;
        private final JdbcTemplate jdbc;
        private final PrintWriter printer;

        Shop(@Qualifier("made") LockClient locks, Ledger ledger, JdbcTemplate jdbc, PrintWriter printer) {
            this.locks = locks;
            this.ledger = ledger;
            this.jdbc = jdbc;
            this.printer = printer;
        }

        public void deposit(String id, long amount) throws InterruptedException {
            locks.lock("account:" + id).run(lease -> ledger.book(id, amount));
        }

        @Transactional
        public void ship(String order) throws InterruptedException {
            jdbc.update("INSERT INTO shipment VALUES (?)", order);
            locks.ignoringTransaction().lock("label-printer").run(lease -> printer.print(order));
        }
    }

    private final StringWriter labels = new StringWriter();
    private Shop shop;

    @Override
    void addBeans(GenericApplicationContext beans) {
        beans.registerBean(Ledger.class);
        beans.registerBean(PrintWriter.class, () -> new PrintWriter(labels));
    }

    @BeforeEach
    void open() {
        shop = start(Shop.class, "mortise.test-mode=true", "mortise.stores.made.uri=redis://localhost");
    }

    @Test
    void everyDepositArrives() {
        jdbc.update("INSERT INTO account (name, balance) VALUES ('a', 0)");
        Deposits.concurrently(() -> assertThatNoException().isThrownBy(() -> shop.deposit("a", 100)));
        assertThat(number("SELECT balance FROM account")).isEqualTo(100L * Deposits.COUNT);
    }

    @Test
    void aShipmentIsPrintedAndCommitted() throws Exception {
        jdbc.execute("CREATE TABLE shipment (id varchar(10))");
        shop.ship("order-7");
        assertThat(labels).hasToString("order-7");
        assertThat(number("SELECT count(*) FROM shipment")).isOne();
    }
}
