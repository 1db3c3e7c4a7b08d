package dev.mortise.lock.bench;

/** The quantities that a round measures. */
enum Measure {
    P50("p50", "us", true, "median time of an acquire and release, or of a hand-off"),
    P90("p90", "us", true, "90th percentile of the same"),
    P99("p99", "us", true, "99th percentile of the same"),
    RATE("rate", "/s", false, "acquisitions, each with its release"),
    CPU("client CPU", "us/op", true, "CPU time of the client process per acquire and release"),
    SERVER_CPU("server CPU", "us/op", true, "CPU time of all servers per acquire and release"),
    ACQUIRE_P50("acquire p50", "us", true, "median time from the call to the grant"),
    ACQUIRE_P99("acquire p99", "us", true, "99th percentile of the same"),
    SHARE_MIN("least share", "%", false, "fewest acquisitions of a thread or process, relative to the mean"),
    SHARE_MAX("most share", "%", true, "most acquisitions of a thread or process, relative to the mean"),
    SHARE_MEAN("mean share", "locks", false, "acquisitions per thread or process in one round"),
    MOVED("moved", "%", false, "acquisitions after another process's release; only these count in the percentiles"),
    OVERLAPS("overlaps", "", true, "acquisitions while another holder had the lock"),
    REQUESTS("requests", "/op", true, "socket reads of all Redis servers; otherwise messages or statements"),
    SCRIPTS("scripts", "/op", true, "EVAL, EVALSHA and FCALL, on all servers"),
    COMMAND_RATE("commands", "/s", true, "including those inside scripts"),
    REQUEST_RATE("requests", "/s", true, "socket reads of all Redis servers; otherwise messages or statements"),
    SCRIPT_RATE("scripts", "/s", true, "EVAL, EVALSHA and FCALL, on all servers"),
    THREADS("client threads", "", true, "live threads added since before the client was opened"),
    CPU_RATE("client CPU", "ms/s", true, "CPU time of the client process"),
    LOST("lost", "locks", true, "locks that the store no longer showed as held at the end"),
    HEAP("heap", "B/lock", true, "growth of the live heap per lock, including the benchmark's handle and the name"),
    ACQUIRE_TIME("acquire", "us/lock", true, "elapsed time per lock of the last 1,000 acquisitions, on 16 threads"),
    FAILED_WAITS("failed waits", "", true, "acquires that threw, or had not returned 10 s after the end"),
    FAILED_RELEASES("failed releases", "", true, "releases that threw"),
    FAILED_CALLS("failed calls", "", true, "acquires and releases that threw, or had not returned 60 s after the end"),
    CONNECTIONS("connections", "", true, "the most connections open at once, to all servers, including idle ones"),
    LONGEST_GAP("longest gap", "ms", true, "the longest time for which no waiter had the lock"),
    COUNT("operations", "", false, "all operations, including those that ended after the round"),
    OTHERS("others", "cores", true, "CPU used meanwhile by processes that are not part of the benchmark");

    final String label;
    final String unit;
    final boolean lowerIsBetter;
    final String meaning;

    Measure(String label, String unit, boolean lowerIsBetter, String meaning) {
        this.label = label;
        this.unit = unit;
        this.lowerIsBetter = lowerIsBetter;
        this.meaning = meaning;
    }

    String heading() {
        return unit.isEmpty() ? label : label + " " + unit;
    }
}
