package dev.mortise.lock;

import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;
import org.junit.jupiter.api.Tag;

/**
 * Only {@code ./verify MODULE} and {@code ./verify --thorough} run this test. A safety test may carry this only if a
 * kit rule covers it on the same store in {@code ./verify --faults MODULE}.
 */
@Tag("slow")
@Retention(RetentionPolicy.RUNTIME)
@Target({ElementType.TYPE, ElementType.METHOD})
public @interface Slow {
    /** The kit rule and fault that cover the test, or its subject if that is not safety. */
    String value();
}
