package dev.mortise.lock;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.logging.Level;
import java.util.logging.Logger;
import net.jqwik.api.AfterFailureMode;
import net.jqwik.api.Arbitraries;
import net.jqwik.api.Arbitrary;
import net.jqwik.api.EdgeCasesMode;
import net.jqwik.api.PropertyDefaults;
import net.jqwik.api.Provide;
import net.jqwik.api.lifecycle.AddLifecycleHook;
import net.jqwik.api.lifecycle.AroundPropertyHook;
import net.jqwik.api.lifecycle.PropagationMode;
import net.jqwik.api.lifecycle.PropertyExecutionResult;
import net.jqwik.api.lifecycle.PropertyExecutor;
import net.jqwik.api.lifecycle.PropertyLifecycleContext;

/**
 * Base of a jqwik property that runs a simulation. The property passes only if all its tries ran and reached the behaviour
 * under test. {@code -Dmortise.simulation.scale=100} multiplies the number of tries.
 */
@AddLifecycleHook(value = VirtualTimeProperty.Hook.class, propagateTo = PropagationMode.ALL_DESCENDANTS)
@PropertyDefaults(edgeCases = EdgeCasesMode.NONE, afterFailure = AfterFailureMode.PREVIOUS_SEED)
public abstract class VirtualTimeProperty {
    /** Called after all tries have passed. */
    protected abstract void assertCoverage(int tries);

    /** For a simulation that chooses each step from its current state. A smaller seed is no simpler, so none is shrunk. */
    @Provide
    protected Arbitrary<Long> seeds() {
        return Arbitraries.randomValue(random -> random.nextLong() >>> 1);
    }

    public static final class Hook implements AroundPropertyHook {
        @Override
        public PropertyExecutionResult aroundProperty(PropertyLifecycleContext context, PropertyExecutor property) {
            int tries = context.attributes().tries().orElseThrow() * Integer.getInteger("mortise.simulation.scale", 1);
            assertThat(tries).as("tries, scaled by mortise.simulation.scale").isPositive();
            context.attributes().setTries(tries);
            // Simulated faults would log thousands of warnings.
            Logger log = Logger.getLogger("dev.mortise.lock");
            Level level = log.getLevel();
            log.setLevel(Level.OFF);
            PropertyExecutionResult result = property.executeAndFinally(() -> log.setLevel(level));
            if (result.status() == PropertyExecutionResult.Status.SUCCESSFUL) {
                assertThat(result.countChecks()).as("tries that ran").isEqualTo(tries);
                ((VirtualTimeProperty) context.testInstance()).assertCoverage(tries);
            }
            return result;
        }
    }
}
