package dev.mortise.lock.spring.internal.call;

import dev.mortise.lock.Outcome;
import dev.mortise.lock.spring.Locked;
import io.micrometer.observation.Observation;
import io.micrometer.observation.ObservationRegistry;
import java.util.Locale;

/** The observations of one {@link Locked} call: its wait, and then its hold. Keys are left out, as they may be private. */
final class CallObservation {
    private final ObservationRegistry registry;
    private final String name;
    private Observation current;

    CallObservation(ObservationRegistry registry, String name) {
        this.registry = registry;
        this.name = name;
        current = create("wait").lowCardinalityKeyValue("outcome", "error").start();
    }

    private Observation create(String phase) {
        return Observation.createNotStarted("mortise.locked." + phase, registry)
                .contextualName("lock " + phase + " " + name)
                .lowCardinalityKeyValue("name", name);
    }

    Observation.Scope acquired() {
        current.lowCardinalityKeyValue("outcome", "acquired").stop();
        current = create("hold").start();
        return current.openScope();
    }

    void skipped(Outcome outcome) {
        current.lowCardinalityKeyValue("outcome", outcome.name().toLowerCase(Locale.ROOT));
    }

    void failed(Throwable failure) {
        current.error(failure);
    }

    void stop() {
        current.stop();
    }
}
