package dev.mortise.lock.spring;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.Test;
import org.springframework.context.SmartLifecycle;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.scheduling.annotation.EnableScheduling;
import org.springframework.scheduling.annotation.Scheduled;
import org.springframework.scheduling.concurrent.SimpleAsyncTaskScheduler;
import org.springframework.transaction.annotation.Transactional;

class ShutdownTest extends Applications {
    record Phase(int number, List<String> events) implements SmartLifecycle {
        @Override
        public int getPhase() {
            return number;
        }

        @Override
        public void start() {}

        @Override
        public void stop() {
            events.add("stop " + number);
        }

        @Override
        public boolean isRunning() {
            return !events.contains("stop " + number);
        }
    }

    static class Job {
        private final List<String> events;

        Job(List<String> events) {
            this.events = events;
        }

        @Scheduled(cron = "* * * * * *")
        @Locked(name = "job", atMostEvery = "1h", fenced = true)
        @Transactional
        public void run() {
            events.add("started");
            await().until(() -> events.contains("stop " + Integer.MAX_VALUE));
            await().during(Duration.ofMillis(300)).until(() -> events.size() == 2);
            Transactions.afterCommit(() -> events.add("committed"));
        }
    }

    @Configuration(proxyBeanMethods = false)
    @EnableScheduling
    static class Application {
        final List<String> events = new CopyOnWriteArrayList<>();

        /** Boot's scheduler for virtual threads, which does not wait for its tasks. */
        @Bean
        SimpleAsyncTaskScheduler taskScheduler() {
            return new SimpleAsyncTaskScheduler();
        }

        @Bean
        Job job() {
            return new Job(events);
        }

        @Bean
        Phase second() {
            return new Phase(2, events);
        }

        @Bean
        Phase third() {
            return new Phase(1, events);
        }

        @Bean
        Phase first() {
            return new Phase(Integer.MAX_VALUE, events);
        }
    }

    @Test
    void aRunningJobCommitsAndLifecycleBeansStopInTheirOrder() {
        List<String> events = start(Application.class).events;
        await().until(() -> events.contains("started"));
        context.close();
        assertThat(events).containsExactly("started", "stop " + Integer.MAX_VALUE, "committed", "stop 2", "stop 1");
    }
}
