package dev.mortise.lock.internal.engine;

import java.time.Duration;

/** The validated settings of one client. */
public record EngineSettings(Duration callTimeout, Duration outageLimit, String label, int tokenEpoch) {}
