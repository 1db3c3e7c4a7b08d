package dev.mortise.lock.spring;

import dev.mortise.lock.spring.internal.method.LockedMethods;
import java.time.Clock;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.time.ZoneOffset;
import java.util.Comparator;
import java.util.PriorityQueue;
import java.util.Queue;
import java.util.concurrent.ScheduledFuture;
import org.jspecify.annotations.Nullable;
import org.springframework.beans.factory.support.AbstractBeanDefinition;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.context.annotation.Configuration;
import org.springframework.scheduling.TaskScheduler;
import org.springframework.scheduling.Trigger;
import org.springframework.scheduling.annotation.EnableScheduling;
import org.springframework.scheduling.concurrent.ConcurrentTaskScheduler;
import org.springframework.scheduling.support.SimpleTriggerContext;

/** Runs cron jobs in virtual time. As in Spring's schedulers, a timer is set by the wall clock, and counts monotonic time. */
final class VirtualScheduler extends ConcurrentTaskScheduler {
    @Configuration(proxyBeanMethods = false)
    @EnableScheduling
    static class Scheduling {}

    private record Timer(long dueNanos, Runnable task) {}

    private final Queue<Timer> timers = new PriorityQueue<>(Comparator.comparingLong(Timer::dueNanos));
    private Instant origin;
    private long nanos;

    VirtualScheduler(Instant start) {
        super(null);
        origin = start;
    }

    /** Turns scheduling on, and gives the application this scheduler and its clocks. */
    ApplicationContextRunner drive(ApplicationContextRunner application) {
        return application
                .withUserConfiguration(Scheduling.class)
                .withBean(TaskScheduler.class, () -> this)
                .withInitializer(context -> context.addBeanFactoryPostProcessor(
                        beans -> ((AbstractBeanDefinition) beans.getBeanDefinition("mortiseLockedMethods"))
                                .setInstanceSupplier(() ->
                                        new LockedMethods(context.getEnvironment(), beans, this::now, () -> nanos))));
    }

    Instant now() {
        return origin.plusNanos(nanos);
    }

    @Override
    public Clock getClock() {
        InstantSource wallClock = this::now;
        return wallClock.withZone(ZoneOffset.UTC);
    }

    @Override
    public @Nullable ScheduledFuture<?> schedule(Runnable task, Trigger trigger) {
        setTimer(task, trigger, new SimpleTriggerContext(getClock()));
        return null;
    }

    private void setTimer(Runnable task, Trigger trigger, SimpleTriggerContext context) {
        Instant due = trigger.nextExecution(context);
        if (due != null) {
            timers.add(new Timer(nanos + Duration.between(now(), due).toNanos(), () -> {
                Instant start = now();
                task.run();
                context.update(due, start, now());
                setTimer(task, trigger, context);
            }));
        }
    }

    /** Moves only the wall clock. */
    void stepWallClock(Duration step) {
        origin = origin.plus(step);
    }

    /** Lets time pass without running a timer, as while the scheduler's thread is busy. */
    void stall(Duration time) {
        nanos += time.toNanos();
    }

    /** Lets time pass, and runs the timers on this thread. */
    void runUntil(Instant end) {
        long endNanos = nanos + Duration.between(now(), end).toNanos();
        while (!timers.isEmpty() && timers.element().dueNanos() <= endNanos) {
            Timer timer = timers.remove();
            nanos = Math.max(nanos, timer.dueNanos());
            timer.task().run();
        }
        nanos = Math.max(nanos, endNanos);
    }
}
