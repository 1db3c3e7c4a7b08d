package dev.mortise.examples.spring;

import dev.mortise.lock.spring.CurrentLease;
import dev.mortise.lock.spring.Locked;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.scheduling.annotation.Scheduled;
import org.springframework.stereotype.Component;

/** A job that every instance fires, and that runs at most once per interval among all of them. */
@Component
public class Report {
    private final JdbcTemplate jdbc;

    Report(JdbcTemplate jdbc) {
        this.jdbc = jdbc;
    }

    @Scheduled(fixedDelay = 200)
    @Locked(name = "report", atMostEvery = "${example.report-interval}")
    public void write() {
        jdbc.update(
                "INSERT INTO report VALUES (CURRENT_TIMESTAMP, ?)",
                CurrentLease.get().token());
    }
}
