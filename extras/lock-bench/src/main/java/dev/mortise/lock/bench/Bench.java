package dev.mortise.lock.bench;

import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.stream.Stream;

/** One run of the benchmark, store by store. Only {@link #close} may be called from another thread. */
final class Bench implements AutoCloseable {
    /**
     * What a run measures, and for how long.
     *
     * @param jvm additional options for the measured JVMs
     */
    record Plan(
            Set<Scenario> scenarios,
            Set<Peer> peers,
            int rounds,
            Duration warmUp,
            Duration round,
            Duration idle,
            List<String> jvm) {}

    /** More rounds cannot change who is ahead by this factor. */
    private static final double CLEAR_LEAD = 3;

    private final Plan plan;
    private final Consumer<String> progress;
    private final Results results = new Results();
    private final List<WorkerProcess> workers = new CopyOnWriteArrayList<>();
    private final List<Servers> running = new CopyOnWriteArrayList<>();
    private final List<DelayProxy> proxies = new CopyOnWriteArrayList<>();
    private volatile boolean closed;

    Bench(Plan plan, Consumer<String> progress) {
        this.plan = plan;
        this.progress = progress;
        results.versions.add("Java " + System.getProperty("java.version"));
    }

    /** Returns the results so far, including the failure of any peer that failed. */
    Results results() {
        return results;
    }

    /** Runs the plan's scenarios on one store. */
    void run(Tier tier) throws IOException, InterruptedException {
        List<Scenario> scenarios = plan.scenarios.stream().sorted().toList();
        runTimed(tier, scenarios.stream().filter(scenario -> !scenario.isHeld()).toList());
        runHeld(tier, scenarios.stream().filter(Scenario::isHeld).toList());
    }

    /** The scenarios share the servers, and each peer's process. */
    private void runTimed(Tier tier, List<Scenario> scenarios) throws IOException {
        List<Peer> peers = peers(tier, scenarios);
        if (peers.isEmpty()) {
            return;
        }
        Servers servers = start(tier, true);
        servers.ports().forEach(port -> proxies.add(new DelayProxy(port, Duration.ofMillis(1))));
        List<Integer> remote = proxies.stream().map(DelayProxy::port).toList();
        for (Peer peer : peers) {
            WorkerProcess worker = launch(peer);
            progress.accept(tier.title + ": warming up " + peer.title);
            // Only many threads make enough calls for the JIT compiler. A floor has hardly any code to compile.
            Scenario load = peer.takesPart(Scenario.BUSY) ? Scenario.BUSY : Scenario.ONE_THREAD;
            attempt(peer, scenarios, () -> warmUp(worker, load, remote, plan.warmUp));
        }
        for (Scenario scenario : scenarios) {
            runRounds(tier, scenario, servers, scenario == Scenario.HOT_LOCK ? servers.ports() : remote);
        }
        endAll();
    }

    /** Measures the peers in turn, round by round, so that noise affects all alike. */
    private void runRounds(Tier tier, Scenario scenario, Servers servers, List<Integer> ports) {
        List<WorkerProcess> order = new ArrayList<>(workers);
        order.removeIf(worker -> !worker.peer.takesPart(scenario));
        // With 2,000 threads, even the shortest warm-up would take as long as a round.
        if (scenario != Scenario.BUSY_2000) {
            for (WorkerProcess worker : order) {
                attempt(
                        worker.peer,
                        List.of(scenario),
                        () -> warmUp(worker, scenario, ports, plan.warmUp.dividedBy(3)));
            }
        }
        int rounds = order.isEmpty() ? 0 : scenario.rounds(plan.rounds);
        for (int round = 1; round <= rounds; round++) {
            progress.accept(tier.title + ", " + scenario + ": round " + round + " of " + rounds);
            for (WorkerProcess worker : order) {
                attempt(worker.peer, List.of(scenario), () -> {
                    worker.ready(scenario, ports);
                    measure(worker, scenario, servers, plan.round.multipliedBy(scenario.length()));
                });
            }
            if (3 * round >= rounds && isDecided(tier, scenario)) {
                return;
            }
            Collections.rotate(order, 1);
        }
    }

    private boolean isDecided(Tier tier, Scenario scenario) {
        return Peer.all(tier, Peer.Kind.MORTISE).stream()
                .flatMap(own -> scenario.headlines().stream()
                        .map(measure -> results.ratio(scenario, measure, own, Peer.all(tier, Peer.Kind.PEER))))
                .allMatch(ratio -> ratio > CLEAR_LEAD || ratio < 1 / CLEAR_LEAD);
    }

    /** All peers hold their locks at once. Each has its own servers, so that every request can be attributed to it. */
    private void runHeld(Tier tier, List<Scenario> scenarios) throws IOException, InterruptedException {
        List<Runnable> holding = new ArrayList<>();
        for (Scenario scenario : scenarios) {
            List<Scenario> only = List.of(scenario);
            List<Runnable> acquiring = new ArrayList<>();
            for (Peer peer : peers(tier, only)) {
                progress.accept(tier.title + ", " + scenario + ": starting " + peer.title);
                Servers own = start(tier, false);
                WorkerProcess worker = launch(peer);
                acquiring.add(() -> attempt(peer, only, () -> worker.ready(scenario, own.ports())));
                holding.add(() -> attempt(peer, only, () -> measure(worker, scenario, own, plan.idle)));
            }
            inParallel(acquiring);
        }
        if (!holding.isEmpty()) {
            progress.accept(tier.title + ": holding for " + plan.idle.toMillis() / 1e3 + " s");
            // Waits for the background work that follows the acquisitions.
            TimeUnit.MILLISECONDS.sleep(Math.min(2000, plan.idle.toMillis()));
            inParallel(holding);
        }
        endAll();
    }

    private static void warmUp(WorkerProcess worker, Scenario scenario, List<Integer> ports, Duration length)
            throws IOException {
        worker.ready(scenario, ports);
        worker.go(length);
        worker.finish();
    }

    private void measure(WorkerProcess worker, Scenario scenario, Servers servers, Duration length) throws IOException {
        Map<Measure, Double> values = new Meter(worker, servers, this::cpu).measure(scenario, length);
        values.putAll(worker.finish());
        results.row(scenario, worker.peer).rounds.add(values);
    }

    private Duration cpu() {
        return Stream.concat(
                        running.stream().map(Servers::cpu), workers.stream().map(WorkerProcess::cpu))
                .reduce(ProcessHandle.current().info().totalCpuDuration().orElse(Duration.ZERO), Duration::plus);
    }

    private static void inParallel(List<Runnable> tasks) throws InterruptedException {
        List<Thread> threads = tasks.stream().map(Thread::new).toList();
        threads.forEach(Thread::start);
        for (Thread thread : threads) {
            thread.join();
        }
    }

    private List<Peer> peers(Tier tier, List<Scenario> scenarios) {
        return plan.peers.stream()
                .filter(peer -> peer.tier == tier && scenarios.stream().anyMatch(peer::takesPart))
                .sorted()
                .toList();
    }

    private interface Step {
        void run() throws IOException;
    }

    /** Runs a step that these scenarios depend on, unless all have failed. A failure is recorded for each. */
    private void attempt(Peer peer, List<Scenario> scenarios, Step step) {
        List<Results.Row> rows = scenarios.stream()
                .filter(peer::takesPart)
                .map(scenario -> results.row(scenario, peer))
                .filter(row -> row.failure == null)
                .toList();
        if (closed || rows.isEmpty()) {
            return;
        }
        try {
            step.run();
        } catch (IOException | RuntimeException e) {
            rows.forEach(row -> row.failure = e instanceof IOException ? e.getMessage() : e.toString());
            progress.accept(peer.title + ": " + e.getMessage());
        }
    }

    private Servers start(Tier tier, boolean cluster) {
        Servers servers = tier.start(cluster);
        running.add(servers);
        requireOpen();
        results.versions.add(servers.version());
        return servers;
    }

    private WorkerProcess launch(Peer peer) throws IOException {
        WorkerProcess worker = new WorkerProcess(peer, plan.jvm);
        workers.add(worker);
        requireOpen();
        peer.version().ifPresent(results.versions::add);
        return worker;
    }

    private void requireOpen() {
        if (closed) {
            endAll();
            throw new IllegalStateException("the benchmark was interrupted");
        }
    }

    private synchronized void endAll() {
        workers.forEach(WorkerProcess::close);
        workers.clear();
        proxies.forEach(DelayProxy::close);
        proxies.clear();
        for (Servers servers : running) {
            try {
                servers.stop().run();
            } catch (RuntimeException e) {
                progress.accept("could not stop " + servers.version() + ": " + e);
            }
        }
        running.clear();
    }

    boolean isClosed() {
        return closed;
    }

    /** Stops the processes and servers that the run started. */
    @Override
    public void close() {
        closed = true;
        endAll();
    }
}
