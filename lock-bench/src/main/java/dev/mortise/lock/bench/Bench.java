package dev.mortise.lock.bench;

import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.EnumMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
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
            Set<Tier> tiers,
            Set<Scenario> scenarios,
            Set<Peer> peers,
            int rounds,
            Duration warmUp,
            Duration round,
            Duration idle,
            List<String> jvm) {
        Plan {
            tiers = Set.copyOf(tiers);
            scenarios = Set.copyOf(scenarios);
            peers = Set.copyOf(peers);
            jvm = List.copyOf(jvm);
        }
    }

    private final Plan plan;
    private final Consumer<String> progress;
    private final Results results = new Results();
    private final List<WorkerGroup> groups = new CopyOnWriteArrayList<>();
    private final List<Servers> running = new CopyOnWriteArrayList<>();
    private final Set<String> serverVersions = new LinkedHashSet<>();
    private volatile boolean closed;

    Bench(Plan plan, Consumer<String> progress) {
        this.plan = plan;
        this.progress = progress;
    }

    /** Returns the results so far, including the failure of any peer that failed. */
    Results results() {
        return results;
    }

    String serverVersion() {
        return String.join(", ", serverVersions);
    }

    /** Runs the plan's scenarios on one store. */
    void run(Tier tier) throws InterruptedException {
        runTimed(tier, 1, planned(Workload.ALONE, Workload.DISTINCT, Workload.ONE_NAME, Workload.TURNS));
        runTimed(tier, Scenario.HAND_OFF.size, planned(Workload.HAND_OFF));
        runBusy(tier, planned(Workload.BUSY));
        runHeld(tier, planned(Workload.HOLD));
        runQueues(tier, planned(Workload.QUEUE));
        runRestart(tier, planned(Workload.RESTART));
    }

    /**
     * Measures the peers in turn, round by round, so that noise affects all alike. The scenarios share processes. The
     * warm-up always runs on loopback, because a network allows too few operations for the JIT compiler.
     */
    private void runTimed(Tier tier, int processes, List<Scenario> scenarios) {
        List<Peer> peers = peers(tier, scenarios);
        if (peers.isEmpty()) {
            return;
        }
        Servers local = start(tier, Deployment.LOOPBACK);
        Map<Peer, WorkerGroup> all = new EnumMap<>(Peer.class);
        for (Peer peer : peers) {
            progress.accept(tier.title + ": warming up " + peer.title);
            List<Scenario> own = scenarios.stream().filter(peer::takesPart).toList();
            attempt(peer, own, () -> {
                WorkerGroup group = launch(peer, processes, local, Deployment.LOOPBACK);
                all.put(peer, group);
                // The scenario with 32 threads gives the JIT compiler the most operations.
                boolean many = processes == 1 && peer.takesPart(Scenario.DISTINCT);
                warmUp(group, many ? Scenario.DISTINCT : own.get(0), plan.warmUp.dividedBy(2));
                warmUp(group, own.get(0), plan.warmUp.dividedBy(2));
            });
        }
        Servers servers = local;
        for (Scenario scenario : scenarios) {
            if (scenario.deployment == Deployment.NETWORK && servers == local) {
                Servers remote = start(tier, Deployment.NETWORK);
                all.forEach((peer, group) -> attempt(peer, scenarios, () -> group.connect(remote, Deployment.NETWORK)));
                servers = remote;
            }
            Servers shared = servers;
            runRounds(
                    tier,
                    scenario,
                    (group, length) -> measure(group, scenario, shared, length),
                    all.values().stream()
                            .filter(group -> group.peer.takesPart(scenario))
                            .toList());
        }
        endAll();
    }

    /** The peers share the servers, but each has its own proxies, which count its connections. */
    private void runBusy(Tier tier, List<Scenario> scenarios) {
        List<Peer> peers = peers(tier, scenarios);
        if (peers.isEmpty()) {
            return;
        }
        RemoteServers servers = (RemoteServers) start(tier, Deployment.NETWORK);
        Map<Peer, RemoteServers> routes = new EnumMap<>(Peer.class);
        List<WorkerGroup> taking = new ArrayList<>();
        for (Peer peer : peers) {
            progress.accept(tier.title + ": warming up " + peer.title);
            RemoteServers route = servers.withOwnProxies();
            routes.put(peer, route);
            attempt(peer, scenarios, () -> {
                WorkerGroup group = launch(peer, 1, route, Deployment.NETWORK);
                taking.add(group);
                warmUp(group, Scenario.BUSY_200, plan.warmUp);
            });
        }
        for (Scenario scenario : scenarios) {
            Round round = (group, length) -> {
                RemoteServers route = Objects.requireNonNull(routes.get(group.peer));
                int unused = route.takePeakConnections();
                // With many threads, one request can take seconds.
                Sample sample = measure(group, scenario, route, length.multipliedBy(scenario.size < 1000 ? 4 : 12));
                sample.values().put(Measure.CONNECTIONS, (double) route.takePeakConnections());
                return sample;
            };
            runRounds(tier, scenario, round, taking);
        }
        endAll();
    }

    private interface Round {
        Sample measure(WorkerGroup group, Duration length) throws IOException;
    }

    private void runRounds(Tier tier, Scenario scenario, Round each, List<WorkerGroup> taking) {
        for (WorkerGroup group : taking) {
            attempt(group.peer, List.of(scenario), () -> warmUp(group, scenario, shortWarmUp()));
        }
        for (int round = 1; round <= plan.rounds; round++) {
            progress.accept(tier.title + " " + scenario + ": round " + round + " of " + plan.rounds);
            String suffix = "-" + scenario.letter + round;
            List<WorkerGroup> order = new ArrayList<>(taking);
            Collections.rotate(order, -round);
            for (WorkerGroup group : order) {
                attempt(group.peer, List.of(scenario), () -> {
                    group.ready(scenario, group.peer.name() + suffix);
                    Sample sample = each.measure(group, plan.round);
                    group.finish();
                    add(group.peer, scenario, sample);
                });
            }
        }
    }

    /**
     * The peers acquire their locks one after another, and then all hold at once. Each has its own servers, so that
     * every request can be attributed to one peer.
     */
    private void runHeld(Tier tier, List<Scenario> scenarios) throws InterruptedException {
        List<Runnable> holders = new ArrayList<>();
        for (Scenario scenario : scenarios) {
            for (Peer peer : peers(tier, List.of(scenario))) {
                progress.accept(tier.title + " " + scenario + ": starting " + peer.title);
                Servers own = start(tier, Deployment.LOOPBACK);
                attempt(peer, List.of(scenario), () -> {
                    WorkerGroup group = launch(peer, 1, own, Deployment.LOOPBACK);
                    warmUp(group, Scenario.DISTINCT, shortWarmUp());
                    group.ready(scenario, peer.name());
                    holders.add(() -> attempt(peer, List.of(scenario), () -> {
                        Sample sample = measure(group, scenario, own, plan.idle);
                        sample.values().putAll(group.finish());
                        add(peer, scenario, sample);
                    }));
                });
            }
        }
        if (!holders.isEmpty()) {
            progress.accept(tier.title + ": holding for " + plan.idle.toMillis() / 1e3 + " s");
            // Waits for the background work that follows the acquisitions.
            TimeUnit.MILLISECONDS.sleep(Math.min(2000, plan.idle.toMillis()));
            inParallel(holders);
        }
        endAll();
    }

    /** Measures one peer at a time, on its own servers. Each scenario adds waiters to the previous one's queue. */
    private void runQueues(Tier tier, List<Scenario> scenarios) {
        for (Peer peer : peers(tier, scenarios)) {
            progress.accept(tier.title + ": waiting clients of " + peer.title);
            Servers servers = start(tier, Deployment.LOOPBACK);
            attempt(peer, scenarios, () -> {
                WorkerGroup group = launch(peer, 1, servers, Deployment.LOOPBACK);
                for (Scenario scenario :
                        scenarios.stream().filter(peer::takesPart).toList()) {
                    group.ready(scenario, peer.name());
                    // Lets every client join the queue.
                    group.go(plan.round.multipliedBy(scenario.size < 100 ? 2 : 4));
                    add(peer, scenario, measure(group, scenario, servers, plan.round.multipliedBy(4)));
                }
            });
            endAll();
        }
    }

    /** All peers share one cluster, and so see the same restarts. */
    private void runRestart(Tier tier, List<Scenario> scenarios) throws InterruptedException {
        List<Peer> peers = peers(tier, scenarios);
        if (peers.isEmpty()) {
            return;
        }
        Servers servers = start(tier, Deployment.CLUSTER);
        List<Runnable> reports = new ArrayList<>();
        for (Peer peer : peers) {
            attempt(peer, scenarios, () -> {
                WorkerGroup group = launch(peer, 1, servers, Deployment.CLUSTER);
                group.ready(Scenario.RESTART, peer.name());
                reports.add(() -> attempt(
                        peer, scenarios, () -> add(peer, Scenario.RESTART, new Sample(group.finish(), Map.of()))));
            });
        }
        int members = servers.ports().size();
        for (int member = 0; member < members && !closed; member++) {
            progress.accept(tier.title + " " + Scenario.RESTART + ": server " + (member + 1) + " of " + members);
            servers.restart(member);
            TimeUnit.MILLISECONDS.sleep(tier.restartPause(plan.idle, members).toMillis());
        }
        inParallel(reports);
        endAll();
    }

    private Duration shortWarmUp() {
        return Collections.min(List.of(plan.round, plan.warmUp));
    }

    private static void warmUp(WorkerGroup group, Scenario scenario, Duration duration) throws IOException {
        group.ready(scenario, group.peer.name() + "-warm-up-" + scenario.letter);
        group.go(duration);
        group.finish();
    }

    private Sample measure(WorkerGroup group, Scenario scenario, Servers servers, Duration duration)
            throws IOException {
        Meter meter = new Meter(servers, this::cpu);
        return meter.sample(group.go(duration), scenario);
    }

    private Duration cpu() {
        return Stream.concat(running.stream().map(Servers::cpu), groups.stream().map(WorkerGroup::cpu))
                .reduce(ProcessHandle.current().info().totalCpuDuration().orElse(Duration.ZERO), Duration::plus);
    }

    private static void inParallel(List<Runnable> tasks) throws InterruptedException {
        List<Thread> threads = tasks.stream().map(Thread::new).toList();
        threads.forEach(Thread::start);
        for (Thread thread : threads) {
            thread.join();
        }
    }

    private List<Scenario> planned(Workload... workloads) {
        return plan.scenarios.stream()
                .filter(scenario -> List.of(workloads).contains(scenario.workload))
                .sorted()
                .toList();
    }

    private List<Peer> peers(Tier tier, List<Scenario> scenarios) {
        return plan.peers.stream()
                .filter(peer -> peer.tier() == tier && scenarios.stream().anyMatch(peer::takesPart))
                .sorted()
                .toList();
    }

    private void add(Peer peer, Scenario scenario, Sample sample) {
        synchronized (results) {
            results.row(scenario, peer).rounds.add(sample);
        }
    }

    private interface Step {
        void run() throws IOException;
    }

    /** Runs a step that these scenarios depend on. A failure is recorded for each that has no results yet. */
    private void attempt(Peer peer, List<Scenario> scenarios, Step step) {
        List<Results.Row> rows;
        synchronized (results) {
            rows = scenarios.stream()
                    .filter(peer::takesPart)
                    .map(scenario -> results.row(scenario, peer))
                    .filter(row -> row.failure == null)
                    .toList();
        }
        if (closed || rows.isEmpty()) {
            return;
        }
        try {
            step.run();
        } catch (IOException e) {
            rows.stream()
                    .filter(row -> scenarios.size() == 1 || row.rounds.isEmpty())
                    .forEach(row -> row.failure = e.getMessage());
            progress.accept(peer.title + ": " + e.getMessage());
        }
    }

    private Servers start(Tier tier, Deployment deployment) {
        Servers servers = tier.start(deployment);
        running.add(servers);
        requireOpen();
        serverVersions.add(servers.version());
        return servers;
    }

    private WorkerGroup launch(Peer peer, int processes, Servers servers, Deployment deployment) throws IOException {
        WorkerGroup group = new WorkerGroup(peer, processes, plan.jvm);
        groups.add(group);
        requireOpen();
        group.connect(servers, deployment);
        return group;
    }

    private void requireOpen() {
        if (closed) {
            endAll();
            throw new IllegalStateException("the benchmark was interrupted");
        }
    }

    private synchronized void endAll() {
        groups.forEach(WorkerGroup::close);
        groups.clear();
        for (Servers servers : running) {
            try {
                servers.close();
            } catch (RuntimeException e) {
                progress.accept("could not stop " + servers + ": " + e);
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
