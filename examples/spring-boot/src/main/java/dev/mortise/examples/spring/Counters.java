package dev.mortise.examples.spring;

import dev.mortise.lock.Lease;
import dev.mortise.lock.jdbc.JdbcFence;
import dev.mortise.lock.jdbc.StaleTokenException;
import dev.mortise.lock.spring.CurrentLease;
import dev.mortise.lock.spring.LockBusyException;
import dev.mortise.lock.spring.Locked;
import java.sql.Connection;
import org.springframework.http.HttpStatus;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.web.bind.annotation.ExceptionHandler;
import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.ResponseStatus;
import org.springframework.web.bind.annotation.RestController;

/** A read followed by a write, which would lose updates without the lock. */
@RestController
public class Counters {
    private final JdbcTemplate jdbc;

    Counters(JdbcTemplate jdbc) {
        this.jdbc = jdbc;
    }

    @PostMapping("/counters/{id}")
    @Locked(name = "counter", key = "#id")
    @Transactional
    public long increment(@PathVariable String id) {
        checkToken(CurrentLease.get());
        long next = jdbc.queryForList("SELECT amount FROM counter WHERE id = ?", Long.class, id).stream()
                        .findFirst()
                        .orElse(0L)
                + 1;
        jdbc.update(
                "INSERT INTO counter VALUES (?, ?) ON CONFLICT (id) DO UPDATE SET amount = excluded.amount", id, next);
        return next;
    }

    private void checkToken(Lease lease) {
        jdbc.execute((Connection transaction) -> {
            new JdbcFence().check(transaction, lease.name(), lease.token());
            return lease;
        });
    }

    @ExceptionHandler({LockBusyException.class, StaleTokenException.class})
    @ResponseStatus(HttpStatus.CONFLICT)
    public String conflict() {
        return "the counter is busy; try again\n";
    }
}
