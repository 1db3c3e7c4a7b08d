package dev.mortise.lock.bench;

import dev.mortise.lock.bench.Session.LockHandle;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.lang.management.ManagementFactory;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.logging.LogManager;
import org.jspecify.annotations.Nullable;

/**
 * The process in which one peer is measured. It reads commands from its input, and responds to each with {@code done …}
 * or {@code failed …}. It exits when its input closes.
 *
 * <ul>
 * <li>{@code connect DEPLOYMENT PORT…} opens a client, and returns the monotonic clock.
 * <li>{@code ready SCENARIO NAME} prepares a round.
 * <li>{@code go NANOS START} runs the round, from a time of the machine's monotonic clock.
 * <li>{@code finish} ends the round, and returns the measures that are known only then.
 * </ul>
 */
final class Worker {
    private static final int HELD_DURING_RESTART = 100;
    private static final Duration LAST_TURNS = Duration.ofSeconds(10);

    private final Peer peer;
    private final Target target;
    private final int threadsBefore = liveThreads();
    private final Session session;

    /** Each waiter has its own client. */
    private final List<Session> clients = new ArrayList<>();

    private final List<LockHandle> handles = new ArrayList<>();
    private Scenario scenario = Scenario.ALONE;
    private String prefix = "";
    private Waiters waiters = new Waiters();
    private @Nullable HeldLocks held;

    private Worker(Peer peer, Deployment deployment, List<Integer> ports) throws Exception {
        this.peer = peer;
        target = new Target(ports, deployment, true);
        session = peer.open(new Target(ports, deployment, false));
    }

    /** The only argument is the peer's name. */
    public static void main(String[] args) throws InterruptedException {
        PrintStream answers = System.out;
        // A library's output must not be mistaken for a response.
        System.setOut(System.err);
        // The peers' logs are discarded too. Failures are counted and reported without them.
        LogManager.getLogManager().reset();
        BlockingQueue<String> lines = new LinkedBlockingQueue<>();
        Thread reader = new Thread(() -> read(lines), "reader");
        reader.setDaemon(true);
        reader.start();
        Worker worker = null;
        while (true) {
            String[] words = lines.take().split(" ", -1);
            try {
                if (words[0].equals("connect")) {
                    worker = new Worker(
                            Peer.valueOf(args[0]),
                            Deployment.valueOf(words[1]),
                            Arrays.stream(words).skip(2).map(Integer::valueOf).toList());
                    answers.println("done " + System.nanoTime());
                } else {
                    answers.println("done" + Objects.requireNonNull(worker).obey(words));
                }
            } catch (Exception | LinkageError e) {
                answers.println(failed(e));
            }
        }
    }

    private static void read(BlockingQueue<String> lines) {
        try (BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8))) {
            for (String line = in.readLine(); line != null; line = in.readLine()) {
                lines.add(line);
            }
        } catch (IOException e) {
            System.err.println(e);
        }
        System.exit(0);
    }

    private static String failed(Throwable e) {
        return "failed " + e.toString().replaceAll("\\s+", " ");
    }

    private String obey(String[] words) throws Exception {
        Map<Measure, Double> results = new EnumMap<>(Measure.class);
        StringBuilder answer = new StringBuilder();
        switch (words[0]) {
            case "ready" -> ready(Scenario.valueOf(words[1]), words[2]);
            case "go" -> go(Long.parseLong(words[1]), Long.parseLong(words[2]), results, answer);
            case "finish" -> finish(results);
            default -> throw new IllegalArgumentException("unknown command " + words[0]);
        }
        results.forEach((measure, value) ->
                answer.append(' ').append(measure.name()).append(':').append(value));
        return answer.toString();
    }

    private void ready(Scenario next, String name) throws Exception {
        scenario = next;
        if (scenario.workload != Workload.QUEUE) {
            // Handles are left over if the last round failed.
            handles.clear();
        }
        switch (scenario.workload) {
            case ALONE, HAND_OFF -> handles.add(session.handle(name));
            case ONE_NAME, DISTINCT -> {
                for (int i = 0; i < scenario.size; i++) {
                    handles.add(session.handle(scenario.workload == Workload.DISTINCT ? name + "-" + i : name));
                }
            }
            case HOLD -> held = new HeldLocks(session, name, scenario.size);
            case BUSY -> prefix = name;
            case TURNS, QUEUE -> addWaiters(name);
            case RESTART -> {
                held = new HeldLocks(session, name, HELD_DURING_RESTART);
                addWaiters(name);
                waiters.reset();
            }
        }
    }

    /** Connects all clients first, because waiters that poll would slow that down. */
    private void addWaiters(String name) throws Exception {
        while (clients.size() < scenario.size) {
            clients.add(peer.open(target));
        }
        while (handles.size() < scenario.size) {
            handles.add(clients.get(handles.size()).handle(name));
        }
        handles.subList(waiters.size(), handles.size()).forEach(waiters::add);
    }

    private void go(long nanos, long start, Map<Measure, Double> results, StringBuilder holds) throws Exception {
        switch (scenario.workload) {
            case ALONE, ONE_NAME -> Loops.play(handles, true, nanos, start, results);
            case DISTINCT -> Loops.play(handles, false, nanos, start, results);
            case HAND_OFF -> {
                for (long[] hold : Loops.handOff(handles.get(0), nanos, start)) {
                    holds.append(" hold:").append(hold[0]).append(':').append(hold[1]);
                }
            }
            case HOLD -> {
                long cpu = Loops.SYSTEM.getProcessCpuTime();
                TimeUnit.NANOSECONDS.sleep(nanos);
                results.put(Measure.CPU_RATE, (Loops.SYSTEM.getProcessCpuTime() - cpu) / 1e6 / (nanos / 1e9));
                results.put(Measure.THREADS, (double) liveThreads() - threadsBefore);
            }
            case TURNS, QUEUE -> {
                waiters.reset();
                TimeUnit.NANOSECONDS.sleep(nanos);
                waiters.into(results);
            }
            case BUSY -> new BusyService(session, prefix).play(scenario.size, nanos, results);
            case RESTART -> throw new IllegalStateException("a restart runs from ready to finish");
        }
    }

    private void finish(Map<Measure, Double> results) throws Exception {
        waiters.stop(LAST_TURNS);
        if (scenario.workload == Workload.RESTART) {
            waiters.into(results);
        }
        waiters = new Waiters();
        if (held != null) {
            held.finish(results);
            held = null;
        }
        for (LockHandle handle : handles) {
            handle.close();
        }
        handles.clear();
    }

    private static int liveThreads() {
        return ManagementFactory.getThreadMXBean().getThreadCount();
    }
}
