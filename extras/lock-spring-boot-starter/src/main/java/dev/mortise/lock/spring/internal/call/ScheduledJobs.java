package dev.mortise.lock.spring.internal.call;

import dev.mortise.lock.spring.internal.method.LockedMethod;
import java.util.HashMap;
import java.util.Map;
import org.springframework.core.annotation.AnnotatedElementUtils;
import org.springframework.scheduling.annotation.Scheduled;

/** Warns of scheduled jobs that have one name, and therefore one mark. Not thread-safe. */
final class ScheduledJobs {
    private record Job(String bean, Class<?> type, LockedMethod method) {}

    private final Map<String, Job> firstByName = new HashMap<>();

    /** Two subclasses that inherit a method are two jobs. One class is not, because a scoped bean has two names. */
    void add(String bean, Class<?> type, LockedMethod method) {
        if (!isScheduledJob(method)) {
            return;
        }
        Job first = firstByName.putIfAbsent(method.name(), new Job(bean, type, method));
        if (first != null
                && !(first.type().equals(type) && first.method().method().equals(method.method()))) {
            method.warnOnce("in the bean '" + bean + "' has the same name as " + first.method() + " in the bean '"
                    + first.bean() + "', so each skips its runs for the other's interval."
                    + " If they are different jobs, give each its own name");
        }
    }

    private static boolean isScheduledJob(LockedMethod method) {
        return method.isJob()
                && !method.hasKey()
                && !AnnotatedElementUtils.getMergedRepeatableAnnotations(method.method(), Scheduled.class)
                        .isEmpty();
    }
}
