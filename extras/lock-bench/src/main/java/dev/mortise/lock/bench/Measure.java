package dev.mortise.lock.bench;

/** The quantities that a round measures. Less is better, except for {@link #RATE}. */
enum Measure {
    RATE("locks/s"),
    /** Of an acquire and release, or of a hand-off. */
    P50("p50 ms"),
    P99("p99 ms"),
    CPU("client CPU ms/lock"),
    SERVER_CPU("server CPU ms/lock"),
    HEAP("heap B/lock"),
    REQUEST_RATE("requests/s"),
    CPU_RATE("client CPU ms/s"),
    SERVER_CPU_RATE("server CPU ms/s"),
    /** The CPU used meanwhile by processes that are not part of the benchmark. */
    OTHERS("others' cores"),
    /** All locks, including those that were released after the round. */
    COUNT("locks"),
    OVERLAPS("overlaps"),
    LOST("lost locks"),
    FAILED_CALLS("failed calls");

    final String label;

    Measure(String label) {
        this.label = label;
    }

    /** How many times better the first value is. */
    double ratio(double own, double other) {
        return this == RATE ? own / other : other / own;
    }
}
