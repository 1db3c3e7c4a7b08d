package org.example.older;

import com.zaxxer.hikari.HikariDataSource;
import dev.mortise.lock.LockClient;
import java.time.Duration;
import java.util.Map;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.web.bind.annotation.ExceptionHandler;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.RestController;

/** {@code OlderBootTest} builds this file, and drives it over HTTP. */
@SpringBootApplication
@RestController
public class OlderBootApplication {
    private final Map<String, LockClient> clients;
    private final HikariDataSource pool;

    OlderBootApplication(Map<String, LockClient> clients, HikariDataSource pool) {
        this.clients = clients;
        this.pool = pool;
    }

    public static void main(String[] args) {
        SpringApplication.run(OlderBootApplication.class, args);
    }

    @GetMapping("/take/{client}/{name}")
    public String take(@PathVariable String client, @PathVariable String name) throws InterruptedException {
        return "token "
                + clients.get(client)
                        .lock(name)
                        .holdFor(Duration.ofMinutes(5))
                        .tryAcquire(Duration.ofSeconds(20))
                        .orElseThrow()
                        .token();
    }

    @GetMapping("/rotate")
    public String rotate() {
        JdbcTemplate admin = new JdbcTemplate(pool);
        admin.execute("ALTER USER app SET PASSWORD 'second'");
        pool.getHikariConfigMXBean().setPassword("second");
        admin.execute("SELECT ABORT_SESSION(SESSION_ID) FROM INFORMATION_SCHEMA.SESSIONS WHERE SESSION_ID <> SESSION_ID()");
        return "rotated";
    }

    @ExceptionHandler
    public String failed(RuntimeException e) {
        return e.toString();
    }
}
