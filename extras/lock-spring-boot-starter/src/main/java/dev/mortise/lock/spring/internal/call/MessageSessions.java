package dev.mortise.lock.spring.internal.call;

import dev.mortise.lock.spring.internal.Reflection;
import dev.mortise.lock.spring.internal.method.LockedMethod;
import java.util.List;
import org.springframework.transaction.support.ResourceHolderSupport;

/** Finds a listener's transacted JMS session or Kafka transaction, without a dependency on either. */
final class MessageSessions {
    private MessageSessions() {}

    static void warnIfTransacted(LockedMethod method, List<ResourceHolderSupport> resources) {
        for (ResourceHolderSupport resource : resources) {
            if (resource.getClass().getName().startsWith("org.springframework.jms.") && isTransacted(resource)) {
                method.warnOnce("counts as done before its transacted JMS session commits. If that commit fails, the"
                        + " redelivery is skipped, and what the method sent in the session is lost. Send through another"
                        + " ConnectionFactory than the listener's, or from an outbox table");
            } else if (resource.getClass().getName().startsWith("org.springframework.kafka.")) {
                method.warnOnce("counts as done before its Kafka transaction commits. If that commit fails, the"
                        + " redelivery is skipped, and what the method sent is lost. Send from an outbox table");
            }
        }
    }

    private static boolean isTransacted(Object holder) {
        try {
            return Boolean.TRUE.equals(Reflection.call(holder, "getSession", "getTransacted"));
        } catch (RuntimeException e) {
            // The session is closed, which must not fail the call.
            return false;
        }
    }
}
