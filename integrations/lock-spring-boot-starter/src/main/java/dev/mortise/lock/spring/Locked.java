package dev.mortise.lock.spring;

import java.lang.annotation.Documented;
import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;

/**
 * Runs a bean's method while holding a distributed lock. {@link CurrentLease} gives the method its fencing token.
 *
 * <pre>
 * &#64;Locked(name = "order", key = "#order.id")
 * &#64;Transactional
 * public void ship(Order order) { ... }
 * </pre>
 *
 * <p>The lock is taken before the method's own transaction begins, and on the executor's thread for {@code @Async}. If a
 * transaction is already open, the lock is kept until that transaction has completed, and a lost lease prevents its
 * commit. Otherwise a lost lease is a {@link dev.mortise.lock.LeaseLostException} after the method has run.
 *
 * <p>The lock is reentrant, except for a method that returns a {@code CompletionStage}, which keeps it until the stage
 * completes. As with all of Spring's proxies, a call from within the same bean is not intercepted. Methods that are
 * private, static, final, reactive or suspending are refused at start-up.
 *
 * <p>All text attributes except {@link #key} may contain {@code ${...}} placeholders.
 */
@Target({ElementType.METHOD, ElementType.ANNOTATION_TYPE})
@Retention(RetentionPolicy.RUNTIME)
@Documented
public @interface Locked {
    /** The lock's name, or with a {@link #key} its first part: {@code NAME:KEY}. */
    String name();

    /**
     * A Spring expression over the arguments, such as {@code #order.id} or {@code #p0}. Its value must be text, a number,
     * a UUID, an enum constant, a boolean or a {@code java.time} value, and is never evaluated itself. A collection or
     * array of up to 32 such values locks all of them, without deadlock.
     */
    String key() default "";

    /** How long to wait for the lock, such as {@code 5s} or {@code 0}. The default is 30 s, or 0 with {@link IfBusy#SKIP}. */
    String patience() default "";

    IfBusy ifBusy() default IfBusy.THROW;

    /**
     * Skips the call if one was started less than this long ago, by any instance, or is still running. For
     * {@code @Scheduled} methods: choose less than the schedule's period. See {@link
     * dev.mortise.lock.DistributedLock#tryRunAtMostEvery}. It implies {@link IfBusy#SKIP}, and takes no patience.
     */
    String atMostEvery() default "";

    /** What happens if the lock is still held when the patience ends. A store failure is always thrown. */
    enum IfBusy {
        /** Throws {@link LockBusyException}. */
        THROW,
        /** Returns without running the method, which must return {@code void} or an {@code Optional}. */
        SKIP
    }
}
