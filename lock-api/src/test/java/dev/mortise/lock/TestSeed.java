package dev.mortise.lock;

import java.util.concurrent.ThreadLocalRandom;
import net.jqwik.api.AfterFailureMode;
import net.jqwik.api.lifecycle.AroundPropertyHook;
import net.jqwik.api.lifecycle.PropagationMode;
import net.jqwik.api.lifecycle.PropertyAttributes;
import net.jqwik.api.lifecycle.PropertyExecutionResult;
import net.jqwik.api.lifecycle.PropertyExecutor;
import net.jqwik.api.lifecycle.PropertyLifecycleContext;

/**
 * The seed of the randomized tests in this JVM: 1 by default, a new one at the thorough level, or the value of {@code
 * -Dmortise.seed}. It is printed at its first use.
 */
public final class TestSeed {
    private static final long SEED = Long.getLong(
            "mortise.seed",
            TestLevel.THOROUGH.isIncluded() ? ThreadLocalRandom.current().nextLong(Long.MAX_VALUE) : 1);

    static {
        System.out.println("Test seed: -Dmortise.seed=" + SEED);
    }

    private TestSeed() {}

    public static long get() {
        return SEED;
    }

    /**
     * Seeds every jqwik property that has no seed of its own; jqwik finds this hook as a service in all modules. The report
     * of a failed property shows the seed that it used.
     */
    public static final class Hook implements AroundPropertyHook {
        @Override
        public PropagationMode propagateTo() {
            return PropagationMode.ALL_DESCENDANTS;
        }

        @Override
        public PropertyExecutionResult aroundProperty(PropertyLifecycleContext context, PropertyExecutor property) {
            PropertyAttributes attributes = context.attributes();
            if (attributes.seed().isEmpty()) {
                attributes.setSeed(String.valueOf(SEED));
            }
            // The default mode would first replay a sample from the database of earlier failures.
            attributes.setAfterFailure(AfterFailureMode.PREVIOUS_SEED);
            return property.execute();
        }
    }
}
