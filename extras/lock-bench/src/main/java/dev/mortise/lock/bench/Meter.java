package dev.mortise.lock.bench;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.function.Supplier;

/** Reads the CPU time of one client, its servers and the rest of the machine during one round. */
final class Meter {
    private final WorkerProcess worker;
    private final Servers servers;
    private final Supplier<Duration> benchCpu;

    /** {@code benchCpu} gives the CPU time of all the benchmark's processes. */
    Meter(WorkerProcess worker, Servers servers, Supplier<Duration> benchCpu) {
        this.worker = worker;
        this.servers = servers;
        this.benchCpu = benchCpu;
    }

    /** Runs the round that the worker has prepared. */
    Map<Measure, Double> measure(Scenario scenario, Duration length) throws IOException {
        long requests = scenario.isHeld() ? servers.requests().getAsLong() : 0;
        long machine = machineTicks();
        Duration bench = benchCpu.get();
        Duration server = servers.cpu();
        Duration client = worker.cpu();
        long begin = System.nanoTime();
        Map<Measure, Double> values = worker.go(length);
        double seconds = (System.nanoTime() - begin) / 1e9;
        double unit = scenario.isHeld() ? seconds : values.getOrDefault(Measure.COUNT, 0.0);
        values.put(
                scenario.isHeld() ? Measure.CPU_RATE : Measure.CPU,
                worker.cpu().minus(client).toMillis() / unit);
        values.put(
                scenario.isHeld() ? Measure.SERVER_CPU_RATE : Measure.SERVER_CPU,
                servers.cpu().minus(server).toMillis() / unit);
        double others =
                (machineTicks() - machine) / 100.0 - benchCpu.get().minus(bench).toNanos() / 1e9;
        values.put(Measure.OTHERS, Math.max(0, others / seconds));
        if (scenario.isHeld()) {
            values.put(Measure.REQUEST_RATE, Math.max(0, servers.requests().getAsLong() - requests) / seconds);
        }
        return values;
    }

    /** The machine's busy CPU time in hundredths of a second; 0 if it cannot be read. */
    private static long machineTicks() {
        try {
            String[] words = Files.readAllLines(Path.of("/proc/stat")).get(0).split(" +", -1);
            // The fields are user, nice, system, irq, softirq and steal; idle and iowait are skipped.
            long sum = 0;
            for (int i : new int[] {1, 2, 3, 6, 7, 8}) {
                sum += Long.parseLong(words[i]);
            }
            return sum;
        } catch (IOException e) {
            return 0;
        }
    }
}
