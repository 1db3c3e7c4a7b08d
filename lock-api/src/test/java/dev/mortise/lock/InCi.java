package dev.mortise.lock;

import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;
import org.junit.jupiter.api.Tag;

/** Lets {@code ./verify --faults} run a {@link Thorough} test, usually because it guards exclusion where no rule of the kit does. */
@Tag("in-ci")
@Retention(RetentionPolicy.RUNTIME)
@Target({ElementType.TYPE, ElementType.METHOD})
public @interface InCi {
    /** What CI would otherwise not test. */
    String value();
}
