package dev.mortise.lock.tck.internal.run;

import dev.mortise.lock.tck.internal.model.History.Finding;
import java.time.Duration;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.function.Consumer;

/** Prints progress lines, and times the phases that all rules share. Used by the judging thread only. */
public final class Progress {
    private final Map<String, Duration> phases = new LinkedHashMap<>();
    private final Consumer<String> out;

    public Progress(Consumer<String> out) {
        this.out = out;
    }

    public void print(String line) {
        out.accept(line);
    }

    /** Prints a violation as soon as it is observed, before it is shrunk and judged. */
    public void found(Finding finding, String origin) {
        print("found: rule " + finding.rule().number() + ": " + finding.what() + " (" + origin + ")");
    }

    public void phase(String name, Parallel.Task task) throws Exception {
        print(name);
        long began = System.nanoTime();
        task.run();
        phases.merge(name, Duration.ofNanos(System.nanoTime() - began), Duration::plus);
    }

    public Map<String, Duration> phaseTimes() {
        return Collections.unmodifiableMap(phases);
    }

    public Duration timeInPhases() {
        return phases.values().stream().reduce(Duration.ZERO, Duration::plus);
    }
}
