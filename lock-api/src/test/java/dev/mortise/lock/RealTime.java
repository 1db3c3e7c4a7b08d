package dev.mortise.lock;

import java.lang.annotation.ElementType;
import java.lang.annotation.Inherited;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;
import org.junit.jupiter.api.Tag;

/**
 * Leaves a test out of the first level, and out of CI unless it is {@link InCi}. {@code ./verify MODULE} runs it, also
 * with {@code --faults}. It is for tests that inject a store fault, start client processes, wait for a real clock, or
 * need a further server or deployment.
 */
@Tag("real-time")
@net.jqwik.api.Tag("real-time")
@Inherited
@Retention(RetentionPolicy.RUNTIME)
@Target({ElementType.TYPE, ElementType.METHOD})
public @interface RealTime {}
