package dev.mortise.lock.spring;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.aop.support.AopUtils;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.boot.test.util.TestPropertyValues;
import org.springframework.scheduling.annotation.Scheduled;

/** A wall clock that is set back makes a cron job's timer early, which must not cost that run. */
class CronSetbackTest extends Fixture {
    private static final Duration BACK = Duration.ofSeconds(-3);

    private final VirtualScheduler scheduler = new VirtualScheduler(at("11:30:00"));
    private final List<Instant> runs = new ArrayList<>();
    private Runnable duringRun = () -> {};

    interface Report {
        void write();
    }

    static class Hourly implements Report {
        private final Runnable body;

        Hourly(Runnable body) {
            this.body = body;
        }

        @Override
        @Scheduled(cron = "${first:@hourly}")
        @Scheduled(cron = "${second:-}")
        @Locked(name = "report", atMostEvery = "cron")
        public void write() {
            body.run();
        }
    }

    private static Instant at(String time) {
        return Instant.parse("2027-01-04T" + time + "Z");
    }

    private void assertRunsAt(String... times) {
        assertThat(runs).map(run -> run.toString().substring(11, 19)).containsExactly(times);
    }

    /** Another instance has run the job at 11:00. */
    private ApplicationContextRunner hourly(String... properties) throws InterruptedException {
        rival.job("report").tryAcquireOnce(at("11:00:00")).orElseThrow().close();
        return scheduler
                .drive(application())
                .withBean(Runnable.class, () -> () -> {
                    runs.add(scheduler.now());
                    duringRun.run();
                })
                .withBean(Hourly.class)
                .withPropertyValues(properties);
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void beforeTheFirstFiring(boolean jdkProxy) throws InterruptedException {
        hourly("spring.aop.proxy-target-class=" + !jdkProxy).run(context -> {
            assertThat(AopUtils.isJdkDynamicProxy(context.getBean(Report.class)))
                    .isEqualTo(jdkProxy);
            scheduler.stepWallClock(BACK);
            scheduler.runUntil(at("13:30:00"));
        });
        assertRunsAt("11:59:57", "13:00:00");
    }

    @Test
    void betweenTwoRuns() throws InterruptedException {
        hourly().run(context -> {
            scheduler.runUntil(at("12:30:00"));
            scheduler.stepWallClock(BACK);
            scheduler.runUntil(at("14:30:00"));
        });
        assertRunsAt("12:00:00", "12:59:57", "14:00:00");
    }

    @Test
    void inEveryHourWithDirectCallsBetween() throws InterruptedException {
        hourly().run(context -> {
            for (int hour = 12; hour <= 15; hour++) {
                scheduler.stepWallClock(BACK);
                context.getBean(Report.class).write();
                context.getBean(Report.class).write();
                scheduler.runUntil(at(hour + ":30:00"));
            }
        });
        assertRunsAt("11:59:57", "12:59:57", "13:59:57", "14:59:57");
    }

    @Test
    void afterAStepForwardDuringARun() throws InterruptedException {
        hourly().run(context -> {
            duringRun = () -> scheduler.stepWallClock(BACK.negated());
            scheduler.runUntil(at("12:30:00"));
            scheduler.stepWallClock(BACK);
            scheduler.runUntil(at("13:30:00"));
        });
        assertRunsAt("12:00:00", "12:59:57");
    }

    @Test
    void afterAStepForwardBeforeANewBean() throws InterruptedException {
        hourly("first=-").run(context -> {
            scheduler.stepWallClock(BACK.negated());
            TestPropertyValues.of("first=@hourly").applyTo(context.getEnvironment());
            context.getAutowireCapableBeanFactory().createBean(Hourly.class);
            scheduler.stepWallClock(BACK);
            scheduler.runUntil(at("12:30:00"));
        });
        assertRunsAt("11:59:57");
    }

    @Test
    void acrossAFiringThatTheTimerHasPassed() throws InterruptedException {
        hourly("first=-").run(context -> {
            scheduler.runUntil(at("12:00:01"));
            TestPropertyValues.of("first=@hourly").applyTo(context.getEnvironment());
            Report report = context.getAutowireCapableBeanFactory().createBean(Hourly.class);
            scheduler.stepWallClock(BACK);
            report.write();
            scheduler.runUntil(at("12:10:00"));
            report.write();
            scheduler.runUntil(at("13:30:00"));
        });
        assertRunsAt("11:59:58", "12:59:57");
    }

    @Test
    void whileAnotherExpressionFiresMoreOften() throws InterruptedException {
        hourly("second=0 30 15 * * *").run(context -> {
            scheduler.stepWallClock(BACK);
            scheduler.runUntil(at("15:45:00"));
        });
        assertRunsAt("11:59:57", "13:00:00", "14:00:00", "15:00:00", "15:29:57");
    }

    @ParameterizedTest
    @CsvSource({
        "PT-3S, 11:59:56, 11:00:00",
        "PT-3S, 11:59:57, 12:00:00",
        "PT-45M, 11:29:59, 11:00:00",
        "PT-45M, 11:30:00, 12:00:00"
    })
    void aCallIsEarlyByAtMostTheSetbackAndHalfOfTheGap(Duration step, String call, String slot)
            throws InterruptedException {
        hourly().run(context -> {
            scheduler.stepWallClock(step);
            scheduler.stall(Duration.between(scheduler.now(), at(call)));
            context.getBean(Report.class).write();
        });
        assertThat(rival.job("report").mark()).contains(at(slot));
    }

    @Test
    void anOldSetbackDoesNotLetALateCallUseUpTheComingRun() throws InterruptedException {
        hourly().run(context -> {
            scheduler.stepWallClock(Duration.ofMinutes(-20));
            scheduler.runUntil(at("15:50:00"));
            context.getBean(Report.class).write();
            scheduler.runUntil(at("16:30:00"));
        });
        assertRunsAt("11:40:00", "13:00:00", "14:00:00", "15:00:00", "16:00:00");
    }
}
