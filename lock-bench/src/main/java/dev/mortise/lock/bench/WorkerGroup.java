package dev.mortise.lock.bench;

import java.io.BufferedReader;
import java.io.File;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.OutputStreamWriter;
import java.io.Writer;
import java.lang.ProcessBuilder.Redirect;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.ScheduledFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.Collectors;

/** The processes in which one peer is measured. Only {@link #close} may be called from another thread. */
final class WorkerGroup implements AutoCloseable {
    /**
     * The JVM options of all peers. The serial collector has no threads that compete with the measured ones. It must
     * compact fully, or the live heap would include garbage.
     */
    private static final List<String> JVM =
            List.of("-Xms256m", "-Xmx1g", "-XX:+UseSerialGC", "-XX:MarkSweepDeadRatio=0");

    /** The timeout of a command. It is long, because the machine may be busy with other work. */
    private static final Duration LIMIT = Duration.ofMinutes(5);

    private static final ScheduledExecutorService LIMITS = Executors.newSingleThreadScheduledExecutor(task -> {
        Thread thread = new Thread(task, "limits");
        thread.setDaemon(true);
        return thread;
    });

    final Peer peer;
    private final List<Member> members = new ArrayList<>();

    private record Member(Process process, BufferedReader out, Writer in) {}

    /** Starts the processes without waiting for them. */
    WorkerGroup(Peer peer, int processes, List<String> jvm) throws IOException {
        this.peer = peer;
        List<String> command = new ArrayList<>();
        command.add(System.getProperty("java.home") + File.separator + "bin" + File.separator + "java");
        command.addAll(JVM);
        command.addAll(jvm);
        command.addAll(List.of("-cp", System.getProperty("java.class.path"), Worker.class.getName(), peer.name()));
        for (int i = 0; i < processes; i++) {
            Process process =
                    new ProcessBuilder(command).redirectError(Redirect.INHERIT).start();
            members.add(new Member(
                    process,
                    new BufferedReader(new InputStreamReader(process.getInputStream(), StandardCharsets.UTF_8)),
                    new OutputStreamWriter(process.getOutputStream(), StandardCharsets.UTF_8)));
        }
    }

    /** Opens a new client in each process. Earlier clients stay connected and idle. */
    void connect(Servers servers, Deployment deployment) throws IOException {
        long before = System.nanoTime();
        for (Member member : members) {
            tell(
                    member,
                    "connect " + deployment + " "
                            + servers.ports().stream().map(String::valueOf).collect(Collectors.joining(" ")));
        }
        for (Member member : members) {
            // Holds of several processes can be compared only if they share a monotonic clock.
            long itsClock = Long.parseLong(answer(member, Duration.ZERO).get(0));
            if (members.size() > 1 && Math.abs(itsClock - before) > LIMIT.toNanos()) {
                throw new IOException("the processes do not share one monotonic clock");
            }
        }
    }

    /** Prepares a round by opening its locks in each process. */
    void ready(Scenario scenario, String name) throws IOException {
        for (Member member : members) {
            tell(member, "ready " + scenario.name() + " " + name);
        }
        for (Member member : members) {
            answer(member, Duration.ZERO);
        }
    }

    /** Runs the round that {@link #ready} prepared. */
    Map<Measure, Double> go(Duration duration) throws IOException {
        long start = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(20);
        return ask("go " + duration.toNanos() + " " + start, start, duration);
    }

    /** Ends the round, and returns the measures that are known only at its end. */
    Map<Measure, Double> finish() throws IOException {
        return ask("finish", 0, Duration.ZERO);
    }

    private Map<Measure, Double> ask(String command, long start, Duration duration) throws IOException {
        for (Member member : members) {
            tell(member, command);
        }
        Map<Measure, Double> results = new EnumMap<>(Measure.class);
        Holds holds = new Holds(members.size());
        for (int i = 0; i < members.size(); i++) {
            for (String word : answer(members.get(i), duration)) {
                String[] parts = word.split(":", -1);
                if (parts[0].equals("hold")) {
                    holds.add(new Holds.Hold(i, Long.parseLong(parts[1]), Long.parseLong(parts[2])));
                } else {
                    results.put(Measure.valueOf(parts[0]), Double.valueOf(parts[1]));
                }
            }
        }
        if (!holds.isEmpty()) {
            holds.into(results, start, duration.toNanos());
        }
        return results;
    }

    /** The CPU time that the processes have used. */
    Duration cpu() {
        return members.stream()
                .map(member -> member.process.info().totalCpuDuration().orElse(Duration.ZERO))
                .reduce(Duration.ZERO, Duration::plus);
    }

    private void tell(Member member, String line) throws IOException {
        try {
            member.in.write(line + "\n");
            member.in.flush();
        } catch (IOException e) {
            throw new IOException("its process ended, " + exit(member.process), e);
        }
    }

    private List<String> answer(Member member, Duration work) throws IOException {
        Duration limit = LIMIT.plus(work);
        AtomicBoolean late = new AtomicBoolean();
        ScheduledFuture<?> end = LIMITS.schedule(
                () -> {
                    late.set(true);
                    member.process.destroyForcibly();
                },
                limit.toSeconds(),
                TimeUnit.SECONDS);
        String line = member.out.readLine();
        while (line != null && !line.startsWith("done") && !line.startsWith("failed ")) {
            // Other lines come from the JVM itself, such as a profiler's messages.
            System.err.println(line);
            line = member.out.readLine();
        }
        end.cancel(false);
        if (late.get()) {
            throw new IOException("its process did not respond within " + limit.toSeconds() + " s");
        }
        if (line == null) {
            throw new IOException("its process ended, " + exit(member.process));
        }
        List<String> words = List.of(line.split(" ", -1));
        if (!words.get(0).equals("done")) {
            throw new IOException(line);
        }
        return words.subList(1, words.size());
    }

    private static String exit(Process process) {
        try {
            return process.waitFor(10, TimeUnit.SECONDS)
                    ? "with status " + process.exitValue()
                    : "with an unknown status";
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return "with an unknown status";
        }
    }

    /** May be called from any thread. */
    @Override
    public void close() {
        for (Member member : members) {
            try {
                // The process exits when its input closes, which lets its JVM write a profile.
                member.in.close();
            } catch (IOException e) {
                // The process has already exited.
            }
        }
        for (Member member : members) {
            try {
                if (!member.process.waitFor(20, TimeUnit.SECONDS)) {
                    member.process.destroyForcibly().waitFor();
                }
            } catch (InterruptedException e) {
                member.process.destroyForcibly();
                Thread.currentThread().interrupt();
            }
        }
    }

    @Override
    public String toString() {
        return peer.title;
    }
}
