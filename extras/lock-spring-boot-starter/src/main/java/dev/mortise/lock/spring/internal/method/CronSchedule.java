package dev.mortise.lock.spring.internal.method;

import java.time.Clock;
import java.time.Instant;
import java.time.ZoneId;
import java.util.Collection;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.stream.LongStream;
import org.springframework.scheduling.annotation.Scheduled;
import org.springframework.scheduling.support.CronTrigger;
import org.springframework.scheduling.support.SimpleTriggerContext;
import org.springframework.util.StringUtils;
import org.springframework.util.StringValueResolver;

/** The times at which the cron expressions of one method fire, in milliseconds since the epoch. Immutable. */
final class CronSchedule {
    private static final long NEVER = Long.MAX_VALUE;

    private final List<CronTrigger> triggers;
    private final ZoneId defaultZone;

    /** Reads the annotations as Spring does. Throws {@link IllegalArgumentException} if one has no valid expression. */
    CronSchedule(Collection<Scheduled> annotations, StringValueResolver values, ZoneId defaultZone) {
        triggers = annotations.stream()
                .flatMap(scheduled -> triggerOf(scheduled, values).stream())
                .toList();
        this.defaultZone = defaultZone;
    }

    static void requireCron(boolean isCron) {
        LockedMethod.require(
                isCron,
                "\"cron\" needs @Scheduled(cron = ...) on the same method, and no fixed rate or delay;"
                        + " change the schedule, or give an interval such as 55m");
    }

    private static Optional<CronTrigger> triggerOf(Scheduled scheduled, StringValueResolver values) {
        String cron = Objects.toString(values.resolveStringValue(scheduled.cron()), "");
        String zone = Objects.toString(values.resolveStringValue(scheduled.zone()), "");
        requireCron(!cron.isBlank());
        if (cron.equals(Scheduled.CRON_DISABLED)) {
            return Optional.empty();
        }
        return Optional.of(
                zone.isBlank() ? new CronTrigger(cron) : new CronTrigger(cron, StringUtils.parseTimeZoneString(zone)));
    }

    /** The last firing up to and including {@code now}. Empty if the schedule is disabled, or never fires. */
    OptionalLong latestFiring(long now) {
        // Spring computes only the next firing, so bisect for the last second whose next firing is not in the future.
        long lowSeconds = 0;
        long highSeconds = now / 1000;
        while (highSeconds - lowSeconds > 1) {
            long middleSeconds = (lowSeconds + highSeconds) / 2;
            if (nextFiring(middleSeconds * 1000) <= now) {
                lowSeconds = middleSeconds;
            } else {
                highSeconds = middleSeconds;
            }
        }
        long latest = nextFiring(lowSeconds * 1000);
        if (latest > now) {
            return OptionalLong.empty();
        }
        // With 1W as the day, Spring omits firings from some starting points, so the bisection can end too early.
        for (long next = nextFiring(latest); latest < next && next <= now; next = nextFiring(latest)) {
            latest = next;
        }
        return OptionalLong.of(latest);
    }

    /** The first firing after this time, or {@link Long#MAX_VALUE} if there is none. */
    long nextFiring(long time) {
        return nextFiringOfEach(time).min().orElse(NEVER);
    }

    /** The time by which each expression has fired again. */
    long endOfRound(long time) {
        return nextFiringOfEach(time).max().orElse(time);
    }

    private LongStream nextFiringOfEach(long time) {
        SimpleTriggerContext context = new SimpleTriggerContext(Clock.fixed(Instant.ofEpochMilli(time), defaultZone));
        return triggers.stream()
                .map(trigger -> trigger.nextExecution(context))
                .filter(Objects::nonNull)
                .mapToLong(Instant::toEpochMilli);
    }
}
