package dev.mortise.lock.bench;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.Supplier;

/** Counts what the servers and the rest of the machine do during one round. */
final class Meter {
    private final Servers servers;
    private final Supplier<Duration> benchCpu;
    private final Servers.Counts before;
    private final long begin;
    private final long machine;
    private final Duration ours;

    /** Starts counting. {@code benchCpu} gives the CPU time of all the benchmark's processes. */
    Meter(Servers servers, Supplier<Duration> benchCpu) {
        this.servers = servers;
        this.benchCpu = benchCpu;
        machine = machineTicks();
        ours = benchCpu.get();
        before = servers.counts();
        begin = System.nanoTime();
    }

    /** Adds the servers' and the machine's figures to those of the clients. */
    Sample sample(Map<Measure, Double> values, Scenario scenario) {
        Servers.Counts counts = servers.counts().since(before);
        double seconds = (System.nanoTime() - begin) / 1e9;
        double busy =
                (machineTicks() - machine) / 100.0 - benchCpu.get().minus(ours).toNanos() / 1e9;
        values.put(Measure.OTHERS, Math.max(0, busy / seconds));
        boolean idle = scenario.workload == Workload.HOLD;
        double unit = switch (scenario.workload) {
            case HOLD -> seconds;
            // Waiters also work while the servers' counters are read.
            case TURNS, QUEUE -> values.getOrDefault(Measure.RATE, 0.0) * seconds;
            default -> values.getOrDefault(Measure.COUNT, 0.0);
        };
        values.put(idle ? Measure.REQUEST_RATE : Measure.REQUESTS, counts.reads() / unit);
        values.put(idle ? Measure.SCRIPT_RATE : Measure.SCRIPTS, counts.scripts() / unit);
        values.put(Measure.SERVER_CPU, counts.cpuSeconds() * 1e6 / unit);
        if (idle) {
            values.put(Measure.COMMAND_RATE, counts.commands() / unit);
        }
        Map<String, Double> commands = new TreeMap<>();
        counts.calls().forEach((name, count) -> commands.put(name, count / unit));
        return new Sample(values, commands);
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
