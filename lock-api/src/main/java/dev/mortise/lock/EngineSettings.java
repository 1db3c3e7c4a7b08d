package dev.mortise.lock;

import java.time.Duration;

/** The validated settings of one client. */
record EngineSettings(Duration callTimeout, Duration outageLimit, String label, int tokenEpoch) {}
