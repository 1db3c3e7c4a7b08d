package dev.mortise.lock.bench;

import static dev.mortise.lock.bench.Measure.*;
import static dev.mortise.lock.bench.Measure.CONNECTIONS;
import static dev.mortise.lock.bench.Measure.FAILED_CALLS;

import java.util.List;

/** The benchmark's scenarios. The first measure of each is the one that is compared with the floor. */
enum Scenario {
    ALONE("a", "one thread, one name", Workload.ALONE, Deployment.LOOPBACK, 1),
    DISTINCT("b", "32 threads, 32 names", Workload.DISTINCT, Deployment.LOOPBACK, 32),
    ONE_NAME("c", "16 threads of one process, one name", Workload.ONE_NAME, Deployment.LOOPBACK, 16),
    HAND_OFF("d", "four processes, one name, held for 2 ms", Workload.HAND_OFF, Deployment.LOOPBACK, 4),
    IDLE("e", "1,000 locks held", Workload.HOLD, Deployment.LOOPBACK, 1_000),
    REMOTE_ALONE("f", "one thread, one name, 1 ms added each way", Workload.ALONE, Deployment.NETWORK, 1),
    REMOTE_HAND_OFF("g", "four clients take turns, 1 ms added each way", Workload.TURNS, Deployment.NETWORK, 4),
    MANY_HELD("h", "10,000 locks held", Workload.HOLD, Deployment.LOOPBACK, 10_000),
    FEW_WAITERS("i", "20 clients wait for one name", Workload.QUEUE, Deployment.LOOPBACK, 20),
    MANY_WAITERS("j", "200 clients wait for one name", Workload.QUEUE, Deployment.LOOPBACK, 200),
    RESTART("k", "rolling restart under load", Workload.RESTART, Deployment.CLUSTER, 4),
    BUSY_20("l", "busy service, 20 threads", Workload.BUSY, Deployment.NETWORK, 20),
    BUSY_200("m", "busy service, 200 threads", Workload.BUSY, Deployment.NETWORK, 200),
    BUSY_2000("n", "busy service, 2,000 threads", Workload.BUSY, Deployment.NETWORK, 2_000);

    /** The letter that selects the scenario on the command line. */
    final String letter;

    final String title;
    final Workload workload;
    final Deployment deployment;

    /** The number of threads, processes, clients or locks. */
    final int size;

    Scenario(String letter, String title, Workload workload, Deployment deployment, int size) {
        this.letter = letter;
        this.title = title;
        this.workload = workload;
        this.deployment = deployment;
        this.size = size;
    }

    String method() {
        return switch (workload) {
            case ALONE -> "One thread acquires and releases without a pause.";
            case DISTINCT -> "Each thread of one process acquires and releases its own name.";
            case ONE_NAME ->
                "The threads compete for one lock and release it at once. A share is one thread's"
                        + " acquisitions, as a percentage of the mean.";
            case HAND_OFF ->
                "The time from the call of release in one process to the return of acquire in another. The"
                        + " releasing process competes again at once.";
            case TURNS, QUEUE ->
                "Separate clients hold one lock for 2 ms each. A client competes again only after another"
                        + " has acquired the lock, so every acquisition is a hand-off.";
            case HOLD -> "One process holds locks with leases of 30 s, which its library renews.";
            case RESTART ->
                "One client holds 100 locks and four take turns on another, while each server is stopped and"
                        + " started in turn.";
            case BUSY ->
                "Each thread of one process locks a name that was never used, works for 5 ms and releases,"
                        + " with 1 ms added each way. The percentiles are of acquire plus release, without the work.";
        };
    }

    List<Measure> columns() {
        return switch (workload) {
            case ALONE -> List.of(P50, P99, RATE, CPU, SERVER_CPU, REQUESTS, OTHERS);
            case DISTINCT -> List.of(CPU, RATE, P50, P99, SERVER_CPU, REQUESTS, OTHERS);
            case ONE_NAME ->
                List.of(
                        RATE,
                        ACQUIRE_P50,
                        ACQUIRE_P99,
                        SHARE_MIN,
                        SHARE_MAX,
                        SHARE_MEAN,
                        REQUESTS,
                        SCRIPTS,
                        OVERLAPS,
                        OTHERS);
            case HAND_OFF ->
                List.of(P50, P90, P99, RATE, MOVED, SHARE_MIN, SHARE_MAX, SHARE_MEAN, REQUESTS, OVERLAPS, OTHERS);
            case TURNS -> List.of(P50, P99, RATE, REQUESTS, FAILED_WAITS, OVERLAPS, OTHERS);
            case HOLD ->
                List.of(COMMAND_RATE, LOST, HEAP, ACQUIRE_TIME, REQUEST_RATE, SCRIPT_RATE, THREADS, CPU_RATE, OTHERS);
            case QUEUE -> List.of(REQUESTS, P50, RATE, FAILED_WAITS, OVERLAPS, OTHERS);
            case RESTART -> List.of(LOST, FAILED_WAITS, FAILED_RELEASES, OVERLAPS, LONGEST_GAP, RATE);
            case BUSY -> List.of(RATE, P50, P99, FAILED_CALLS, CONNECTIONS, CPU, SERVER_CPU, REQUESTS, OTHERS);
        };
    }

    List<Measure> plots() {
        return switch (workload) {
            case ALONE -> List.of(P50, P99);
            case DISTINCT -> List.of(CPU, RATE);
            case ONE_NAME -> List.of(RATE, SHARE_MIN);
            case HAND_OFF, TURNS -> List.of(P50, RATE);
            case HOLD -> List.of(COMMAND_RATE, HEAP);
            case QUEUE -> List.of(REQUESTS, RATE);
            case RESTART -> List.of(LOST, FAILED_WAITS);
            case BUSY -> List.of(RATE, P99);
        };
    }

    Measure lead() {
        return columns().get(0);
    }

    /** Whether it is measured in several rounds. */
    boolean isTimed() {
        return workload != Workload.HOLD && workload != Workload.QUEUE && workload != Workload.RESTART;
    }

    static List<Scenario> busy() {
        return List.of(BUSY_20, BUSY_200, BUSY_2000);
    }

    @Override
    public String toString() {
        return "(" + letter + ") " + title;
    }
}
