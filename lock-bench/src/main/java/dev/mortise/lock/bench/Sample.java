package dev.mortise.lock.bench;

import java.util.Map;

/**
 * The results of one peer in one round.
 *
 * @param commands the servers' command counts, including those inside scripts: per operation, or per second in
 *     {@link Scenario#IDLE}
 */
record Sample(Map<Measure, Double> values, Map<String, Double> commands) {
    double get(Measure measure) {
        return values.getOrDefault(measure, Double.NaN);
    }
}
