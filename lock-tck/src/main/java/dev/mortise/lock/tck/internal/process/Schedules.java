package dev.mortise.lock.tck.internal.process;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.internal.concurrent.Threads;
import dev.mortise.lock.spi.Guarantees;
import dev.mortise.lock.spi.StoreEvent;
import dev.mortise.lock.tck.Fault;
import dev.mortise.lock.tck.Faults;
import dev.mortise.lock.tck.Store;
import dev.mortise.lock.tck.internal.model.Checker;
import dev.mortise.lock.tck.internal.model.Checker.Verdict;
import dev.mortise.lock.tck.internal.model.Event;
import dev.mortise.lock.tck.internal.model.FaultTable;
import dev.mortise.lock.tck.internal.model.History;
import dev.mortise.lock.tck.internal.model.History.Finding;
import dev.mortise.lock.tck.internal.model.LagMeter;
import dev.mortise.lock.tck.internal.model.Rule;
import dev.mortise.lock.tck.internal.scenario.Scenario;
import dev.mortise.lock.tck.internal.scenario.ScenarioGenerator;
import dev.mortise.lock.tck.internal.scenario.Step;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.EnumSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.function.LongUnaryOperator;
import org.jspecify.annotations.Nullable;

/**
 * Plays schedules, which are scenarios for client processes. They run in parallel lanes because they mostly wait; a
 * schedule with store faults runs alone. Used by one thread.
 */
public final class Schedules implements AutoCloseable {

    /** The number of schedules that justifies starting the processes of one more lane. */
    private static final int SCHEDULES_PER_LANE = 10;

    private final Store store;
    private final Guarantees guarantees;
    private final List<Processes> lanes = new ArrayList<>();
    private final LagMeter lag = new LagMeter();

    /** Receives the result of each schedule, on any thread. */
    public interface ResultListener {
        void played(Scenario scenario, History history, Verdict verdict);
    }

    public Schedules(
            Store store,
            Guarantees guarantees,
            String prefix,
            Duration lease,
            Duration longest,
            Class<?> program,
            int lanes)
            throws IOException {
        this.store = store;
        this.guarantees = guarantees;
        for (int i = 0; i < lanes; i++) {
            this.lanes.add(new Processes(store, prefix, lease, longest, program));
        }
    }

    /** Starts background work that makes the processes start faster later. Returns at once. */
    public void prepare() {
        lanes.get(0).prepare();
    }

    public Duration lease() {
        return lanes.get(0).lease();
    }

    /** The faults for generated schedules: the possible ones that exclusion or tokens are declared to survive. */
    List<Fault> faults() {
        Set<Fault> possible = store.faults().map(Faults::possible).orElse(Set.of());
        List<Fault> declared = new ArrayList<>();
        for (Fault fault : Fault.values()) {
            if (possible.contains(fault)
                    && (guarantees.exclusionSurvives().contains(fault.event())
                            || guarantees.tokensSurvive().contains(fault.event()))) {
                declared.add(fault);
            }
        }
        return declared;
    }

    public List<Scenario> generated(long firstSeed, int count) {
        return ScenarioGenerator.schedules(faults()).generate(firstSeed, count);
    }

    /** Returns the fixed schedules, and one with two consecutive faults that the seed chooses. */
    public List<Scenario> fixed(long seed) {
        List<Scenario> all = new ArrayList<>(Scenario.processes());
        List<Fault> faults = faults();
        if (!faults.isEmpty()) {
            String first = Step.word(faults.get((int) Long.remainderUnsigned(seed, faults.size())));
            String second = Step.word(faults.get((int) Long.remainderUnsigned(seed + 1, faults.size())));
            all.add(Scenario.parse(
                    "processes, two faults in a row",
                    "acquire 0 a; read 0 a; stop 0 1200; fault " + first + " 150; wait 340; acquire 1 a 2500; edge -13;"
                            + " acquire 2 a; edge 12; write 1 a; wait 340; write 0 a; fault " + second + " 340;"
                            + " acquire 2 a 2500; write 1 a; release 1 a; wait 500; acquire 0 a 1200"));
        }
        return all;
    }

    /**
     * Plays the schedules.
     *
     * @param until the {@code System.nanoTime()} reading after which no schedule starts
     */
    public void play(List<Scenario> all, long until, ResultListener player) throws IOException, InterruptedException {
        List<Scenario> left = new ArrayList<>(all);
        List<Scenario> alone = all.stream()
                .filter(s -> hasFaults(s) || s.steps().stream().anyMatch(step -> step.kind() == Step.Kind.SLOW))
                .toList();
        left.removeAll(alone);
        List<Exception> thrown = new ArrayList<>();
        List<Thread> threads = new ArrayList<>();
        int some = Math.min(lanes.size(), 1 + left.size() / SCHEDULES_PER_LANE);
        for (Processes lane : lanes.subList(0, some)) {
            Thread thread = Threads.start("lock-tck-processes", () -> {
                try {
                    for (Scenario next = take(left, until); next != null; next = take(left, until)) {
                        play(lane, next, player);
                    }
                } catch (IOException | InterruptedException | RuntimeException e) {
                    synchronized (thrown) {
                        thrown.add(e);
                    }
                }
            });
            threads.add(thread);
        }
        for (Thread thread : threads) {
            thread.join();
        }
        for (Exception e : thrown) {
            if (e instanceof IOException failed) {
                throw failed;
            }
            if (e instanceof LockStoreException refused) {
                throw refused;
            }
            throw new IllegalStateException("running the client processes failed", e);
        }
        for (Scenario each : alone) {
            if (System.nanoTime() < until) {
                play(lanes.get(0), each, player);
            }
        }
    }

    private static @Nullable Scenario take(List<Scenario> left, long until) {
        synchronized (left) {
            return left.isEmpty() || System.nanoTime() > until ? null : left.remove(0);
        }
    }

    private void play(Processes lane, Scenario scenario, ResultListener player)
            throws IOException, InterruptedException {
        History history = new ProcessPlayer(store, guarantees, lane, scenario).play();
        player.played(scenario, history, judge(scenario, history));
    }

    /** Replays one schedule alone. */
    public History again(Scenario scenario) throws IOException, InterruptedException {
        return new ProcessPlayer(store, guarantees, lanes.get(0), scenario).play();
    }

    static boolean hasFaults(Scenario scenario) {
        return scenario.steps().stream().anyMatch(step -> step.kind() == Step.Kind.FAULT);
    }

    /** Checks a history against the rules that apply under its faults, given the backend's declaration. */
    public Verdict judge(Scenario scenario, History history) {
        long late = lag.during(history);
        LongUnaryOperator freed = leaseNanos ->
                guarantees.freedWithin(Duration.ofNanos(leaseNanos)).toNanos() + late;
        Verdict all = Checker.check(history, freed, guarantees.quarantines());
        Set<StoreEvent> events = EnumSet.noneOf(StoreEvent.class);
        for (Event event : history.events()) {
            if (event.op() == Event.Op.FAULT) {
                events.add(Fault.valueOf(event.name().replace('-', '_').toUpperCase(Locale.ROOT))
                        .event());
            }
        }
        List<Finding> findings = new ArrayList<>();
        Map<Rule, Integer> tries = new EnumMap<>(Rule.class);
        for (Finding finding : all.findings()) {
            Rule rule = FaultTable.inSchedule(finding.rule(), events, guarantees);
            // Only a scenario can confirm that another name's release has caused two holders.
            if (rule != null && !(rule == Rule.R1_3 && all.breaks(Rule.R1_1))) {
                findings.add(new Finding(rule, finding.what()));
            }
        }
        all.tries().forEach((rule, many) -> {
            Rule reported = FaultTable.inSchedule(rule, events, guarantees);
            if (reported != null) {
                tries.merge(reported, many, Integer::sum);
            }
        });
        return new Verdict(findings, tries);
    }

    @Override
    public void close() throws IOException, InterruptedException {
        lag.close();
        for (Processes lane : lanes) {
            lane.close();
        }
    }
}
