package dev.mortise.lock;

import java.lang.annotation.ElementType;
import java.lang.annotation.Inherited;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;
import org.junit.jupiter.api.Tag;

/**
 * Only {@code ./verify --thorough} runs this test, unless it is {@link InCi}. It is for tests that inject a store fault,
 * start client processes, wait for a real clock, need a further server, or take long.
 */
@Tag("thorough")
@net.jqwik.api.Tag("thorough")
@Inherited
@Retention(RetentionPolicy.RUNTIME)
@Target({ElementType.TYPE, ElementType.METHOD})
public @interface Thorough {
    /** For a long test: its subject or, if that is safety, the TCK rule that covers it and what the test adds. */
    String value() default "";
}
