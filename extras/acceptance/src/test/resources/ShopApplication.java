package shop;

import dev.mortise.lock.Stakes;
import dev.mortise.lock.spring.Locked;
import java.util.concurrent.Semaphore;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.annotation.Profile;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.web.bind.annotation.ExceptionHandler;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.RequestParam;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.bind.annotation.RestControllerAdvice;

/** Books payments and deposits, and hangs where a request says so. The profile {@code moved} gives the deposits high stakes. */
@SpringBootApplication
public class ShopApplication {
    public static void main(String[] args) {
        SpringApplication.run(ShopApplication.class, args);
    }

    private static void hang(String where) {
        System.out.println("hanging " + where);
        new Semaphore(0).acquireUninterruptibly();
    }

    @RestController
    static class Payments {
        private final JdbcTemplate jdbc;

        Payments(JdbcTemplate jdbc) {
            this.jdbc = jdbc;
        }

        @GetMapping("/payments/{id}")
        @Locked(name = "payment", key = "#id", onceFor = "3d", fenced = true)
        @Transactional
        public void book(@PathVariable int id, @RequestParam(defaultValue = "") String hang) {
            jdbc.update("INSERT INTO payment VALUES (?)", id);
            if (hang.equals("before-commit")) {
                hang(hang);
            } else if (hang.equals("after-commit")) {
                TransactionSynchronizationManager.registerSynchronization(new TransactionSynchronization() {
                    @Override
                    public void afterCommit() {
                        hang(hang);
                    }
                });
            }
        }
    }

    @RestController
    @Profile("!moved")
    static class Deposits {
        private final JdbcTemplate jdbc;

        Deposits(JdbcTemplate jdbc) {
            this.jdbc = jdbc;
        }

        @GetMapping("/deposits/{id}/{amount}")
        @Locked(name = "account", key = "#id", fenced = true, patience = "8s")
        @Transactional
        public String deposit(
                @PathVariable int id, @PathVariable int amount, @RequestParam(defaultValue = "false") boolean hang) {
            String balance = add(jdbc, id, amount);
            if (hang) {
                hang("in a deposit");
            }
            return balance;
        }
    }

    @RestController
    @Profile("moved")
    static class MovedDeposits {
        private final JdbcTemplate jdbc;

        MovedDeposits(JdbcTemplate jdbc) {
            this.jdbc = jdbc;
        }

        @GetMapping("/deposits/{id}/{amount}")
        @Locked(name = "account", key = "#id", fenced = true, stakes = Stakes.HIGH)
        @Transactional
        public String deposit(@PathVariable int id, @PathVariable int amount) {
            return add(jdbc, id, amount);
        }
    }

    @RestController
    @Profile("missed")
    static class Closings {
        @Locked(name = "account", key = "#id")
        public void closeAccount(int id) {}
    }

    private static String add(JdbcTemplate jdbc, int id, int amount) {
        int balance = jdbc.queryForObject("SELECT balance FROM account WHERE id = ?", Integer.class, id) + amount;
        jdbc.update("UPDATE account SET balance = ? WHERE id = ?", balance, id);
        return "balance " + balance;
    }

    @RestControllerAdvice
    static class Failures {
        @ExceptionHandler
        String failed(RuntimeException e) {
            return e.toString();
        }
    }
}
