package dev.mortise.lock.tck.internal.process;

import dev.mortise.lock.internal.concurrent.Threads;
import dev.mortise.lock.spi.Guarantees;
import dev.mortise.lock.tck.Fault;
import dev.mortise.lock.tck.Faults;
import dev.mortise.lock.tck.Store;
import dev.mortise.lock.tck.internal.model.Clock;
import dev.mortise.lock.tck.internal.model.Event;
import dev.mortise.lock.tck.internal.model.Event.Op;
import dev.mortise.lock.tck.internal.model.Event.Outcome;
import dev.mortise.lock.tck.internal.model.History;
import dev.mortise.lock.tck.internal.model.History.Finding;
import dev.mortise.lock.tck.internal.model.Rule;
import dev.mortise.lock.tck.internal.process.ClientLog.Span;
import dev.mortise.lock.tck.internal.scenario.Scenario;
import dev.mortise.lock.tck.internal.scenario.Step;
import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.jspecify.annotations.Nullable;

/** Plays one schedule on client processes. Its steps also pause and kill them, and inject store faults. */
final class ProcessPlayer {
    /** Attempt numbers reserved for each final acquire. */
    private static final int LAST_ATTEMPTS = 1_000;

    /** A process's log for this schedule, starting at byte {@code from}. */
    private record Part(ProcessClient jvm, int client, long from) {}

    private final History history = new History();
    private final List<Part> parts = new ArrayList<>();
    private final Map<ProcessClient, Span> killed = new HashMap<>();
    private final Map<ProcessClient, List<Span>> stops = new HashMap<>();
    private final Set<Integer> requested = new HashSet<>();
    private CompletableFuture<Void> faults = CompletableFuture.completedFuture(null);
    private boolean faulty;
    private boolean slow;

    private final String prefix;
    private final Duration lease;
    private final Duration longest;
    private final long callTimeout;
    private final Store store;
    private final Guarantees guarantees;
    private final Processes processes;
    private final Scenario scenario;

    ProcessPlayer(Store store, Guarantees guarantees, Processes processes, Scenario scenario) {
        this.store = store;
        this.guarantees = guarantees;
        this.processes = processes;
        this.scenario = scenario;
        prefix = processes.newPrefix();
        lease = processes.lease();
        longest = processes.longest();
        callTimeout = lease.toNanos() / 4;
    }

    /** Returns the merged history. Afterwards all processes are running and hold nothing. */
    History play() throws IOException, InterruptedException {
        processes.startAll();
        for (int i = 0; i < Scenario.CLIENTS; i++) {
            parts.add(new Part(
                    processes.jvmOf(i), i, Files.size(processes.jvmOf(i).file())));
        }
        boolean kills = scenario.steps().stream().anyMatch(s -> s.kind() == Step.Kind.KILL);
        if (kills) {
            // A process cannot connect in the middle of a fault.
            processes.prepareSpare(scenario.steps().stream().anyMatch(s -> s.kind() == Step.Kind.FAULT));
        }
        try {
            for (Step step : scenario.steps()) {
                play(step);
            }
        } finally {
            settle();
        }
        finish();
        for (Part part : parts) {
            log(part).addToHistory(stops.getOrDefault(part.jvm, List.of()), killed.get(part.jvm));
        }
        return history;
    }

    private long part(int thousandths) {
        return lease.toNanos() / 1000 * thousandths;
    }

    private void play(Step step) throws IOException, InterruptedException {
        int client = step.client();
        String name = prefix + (char) ('a' + step.name());
        switch (step.kind()) {
            case ACQUIRE -> {
                requested.add(step.name());
                begin(client, "acquire " + processes.reserveAttempts(1) + " " + name + " " + part(step.amount()));
            }
            case RELEASE -> begin(client, "release " + name);
            case READ -> begin(client, "read " + name);
            case WRITE -> begin(client, "write " + name);
            case ADOPT -> adopt(client, name);
            case WAIT -> TimeUnit.NANOSECONDS.sleep(part(step.amount()));
            case EDGE -> edge(step.amount());
            case STOP -> stop(client, part(step.amount()));
            case KILL -> kill(client);
            case EVICT -> evict(name);
            case SLOW -> slow(part(step.amount()));
            case FAULT -> fault(step.fault(), part(step.amount()));
            default -> {}
        }
    }

    /** Sends a command, and waits at most a tenth of the lease for it to finish. */
    private void begin(int client, String what) throws IOException, InterruptedException {
        ProcessClient jvm = processes.jvmOf(client);
        CompletableFuture<String> response = jvm.sendCommand(what);
        if (!jvm.isStopped()) {
            response(response, lease.toNanos() / 10);
        }
    }

    private @Nullable String response(CompletableFuture<String> requested, long nanos) throws InterruptedException {
        try {
            return requested.get(nanos, TimeUnit.NANOSECONDS);
        } catch (TimeoutException e) {
            return null;
        } catch (ExecutionException e) {
            throw new IllegalStateException("unexpected failure while waiting for a client process", e);
        }
    }

    /** The first running client that holds the lock detaches its lease, and the heir adopts it. */
    private void adopt(int heir, String name) throws IOException, InterruptedException {
        if (!guarantees.outlivesClient()) {
            return;
        }
        for (int i = 1; i <= Scenario.CLIENTS; i++) {
            ProcessClient jvm = processes.jvmOf((heir + i) % Scenario.CLIENTS);
            if (jvm.isStopped()) {
                continue;
            }
            String response = response(jvm.sendCommand("detach " + name), lease.toNanos());
            if (response != null && !response.isEmpty()) {
                String[] words = response.split(" ", 2);
                begin(heir, "adopt " + processes.reserveAttempts(1) + " " + name + " " + words[0] + " " + words[1]);
                return;
            }
        }
    }

    /**
     * Sleeps until near the first expiry of an unrenewed lease. A negative offset counts from the end of the lease,
     * and a positive one from the latest end that the store declares.
     */
    private void edge(int thousandths) throws IOException, InterruptedException {
        long now = System.nanoTime();
        long soonest = Long.MAX_VALUE;
        boolean all = !faults.isDone();
        for (Part part : parts) {
            if (all || part.jvm.isStopped() || killed.containsKey(part.jvm)) {
                for (long deadline : log(part).deadlines().values()) {
                    long length = lease.toNanos();
                    long since = deadline - length + Event.margin(length);
                    long freed = guarantees.freedWithin(lease).toNanos();
                    long end = since + (thousandths > 0 ? freed + Event.margin(freed) : length);
                    if (end > now) {
                        soonest = Math.min(soonest, end - now);
                    }
                }
            }
        }
        if (soonest != Long.MAX_VALUE) {
            TimeUnit.NANOSECONDS.sleep(soonest + part(thousandths));
        }
    }

    private void stop(int client, long nanos) {
        ProcessClient jvm = processes.jvmOf(client);
        if (jvm.isStopped()) {
            return;
        }
        long from = System.nanoTime();
        jvm.setStopped(true);
        List<Span> spans = stops.computeIfAbsent(jvm, m -> new ArrayList<>());
        try {
            jvm.signal("STOP");
        } finally {
            // Schedule the resume even after an interrupt, or the process would stay paused.
            Clock.MACHINE.at(from + nanos, () -> {
                try {
                    synchronized (jvm) {
                        if (jvm.isStopped()) {
                            resume(jvm, client, from, spans);
                        }
                    }
                } catch (IllegalStateException e) {
                    history.failed("a paused client process could not be resumed: " + e);
                }
            });
        }
    }

    private void resume(ProcessClient jvm, int client, long from, List<Span> spans) {
        long until = System.nanoTime();
        jvm.signal("CONT");
        synchronized (spans) {
            spans.add(new Span(from, until));
        }
        history.add(Event.of(client, -1, "", Op.STOP, Outcome.DONE, from, until));
        jvm.setStopped(false);
    }

    private void kill(int client) throws IOException, InterruptedException {
        ProcessClient jvm = processes.jvmOf(client);
        synchronized (jvm) {
            jvm.setStopped(false);
            long from = System.nanoTime();
            jvm.end();
            long until = System.nanoTime();
            killed.put(jvm, new Span(from, until));
            history.add(Event.of(client, -1, "", Op.KILL, Outcome.DONE, from, until));
        }
        ProcessClient other = processes.replace(client);
        parts.add(new Part(other, client, Files.size(other.file())));
    }

    private void evict(String name) {
        // The store may be down during a fault.
        if (store.canEvict() && faults.isDone()) {
            long from = System.nanoTime();
            store.evict(name);
            history.add(Event.of(-1, -1, name, Op.EVICT, Outcome.DONE, from, System.nanoTime()));
        }
    }

    /** Delays the store's responses to all processes. */
    private void slow(long nanos) {
        Faults can = store.faults().orElse(null);
        if (can != null && faults.isDone()) {
            can.delayReplies(Duration.ofNanos(Math.min(nanos, callTimeout / 2)));
            slow = nanos > 0;
        }
    }

    private void fault(Fault fault, long nanos) {
        Faults can = store.faults().orElse(null);
        if (can == null || !can.possible().contains(fault)) {
            return;
        }
        slow(0);
        faulty = true;
        faults = faults.thenRunAsync(
                () -> {
                    long from = System.nanoTime();
                    try (AutoCloseable begun = can.begin(fault)) {
                        TimeUnit.NANOSECONDS.sleep(nanos);
                    } catch (Exception e) {
                        throw new CompletionException("Faults.begin(" + fault + ") or closing its result threw", e);
                    }
                    history.add(Event.of(-1, -1, Step.word(fault), Op.FAULT, Outcome.DONE, from, System.nanoTime()));
                },
                task -> {
                    Threads.start("lock-tck-fault", task);
                });
    }

    /** Waits until all faults and pauses have ended. */
    private void settle() throws IOException, InterruptedException {
        try {
            faults.get();
            if (slow) {
                slow(0);
            }
        } catch (ExecutionException e) {
            throw new IllegalStateException("injecting or ending a store fault failed", e);
        } finally {
            for (ProcessClient jvm : stops.keySet()) {
                while (jvm.isStopped()) {
                    TimeUnit.MILLISECONDS.sleep(1);
                }
            }
        }
    }

    /** Ends all calls, releases all leases, and then checks that each requested lock can be acquired again. */
    private void finish() throws IOException, InterruptedException {
        long patience = 0;
        for (Step step : scenario.steps()) {
            if (step.kind() == Step.Kind.ACQUIRE) {
                patience = Math.max(patience, part(step.amount()));
            }
        }
        List<CompletableFuture<String>> ends = new ArrayList<>();
        for (int i = 0; i < Scenario.CLIENTS; i++) {
            ends.add(processes.jvmOf(i).sendCommand("finish"));
        }
        long limit = patience + 2 * callTimeout + longest.toNanos();
        long until = System.nanoTime() + limit;
        for (int i = 0; i < Scenario.CLIENTS; i++) {
            if (response(ends.get(i), Math.max(1, until - System.nanoTime())) == null) {
                history.broken(
                        new Finding(
                                faulty ? Rule.R6_5 : Rule.R4_2,
                                "a call of client " + i + " had not returned " + ClientLog.ms(limit)
                                        + " after all faults and pauses had ended, which exceeds its patience plus the call timeout"));
                kill(i);
            }
        }
        checkEachLockIsGranted();
        // Release the final leases.
        for (int i = 0; i < Scenario.CLIENTS; i++) {
            if (response(processes.jvmOf(i).sendCommand("finish"), limit) == null) {
                kill(i);
            }
        }
    }

    private void checkEachLockIsGranted() throws IOException, InterruptedException {
        Map<Integer, CompletableFuture<String>> last = new LinkedHashMap<>();
        long wait = guarantees.freedWithin(lease).toNanos() + longest.toNanos();
        int client = 0;
        for (int name : requested) {
            int attempt = processes.reserveAttempts(LAST_ATTEMPTS);
            last.put(
                    name,
                    processes
                            .jvmOf(client++ % Scenario.CLIENTS)
                            .sendCommand("last " + attempt + " " + prefix + (char) ('a' + name) + " " + wait));
        }
        for (Map.Entry<Integer, CompletableFuture<String>> each : last.entrySet()) {
            Rule rule = faulty ? Rule.R6_4 : Rule.R4_3;
            history.tried(rule);
            String response = response(each.getValue(), ClientProcess.NO_RESPONSE_FACTOR * wait + longest.toNanos());
            if (!faulty && response != null && response.startsWith("transient ")) {
                throw new Processes.TooSlow(lease, response);
            }
            if (response == null || !response.equals("granted")) {
                history.broken(new Finding(
                        rule,
                        "lock " + (char) ('a' + each.getKey()) + " was not granted within " + ClientLog.ms(wait)
                                + ", although the store was healthy and the lock had no holder"
                                + (response == null ? "" : "; last result: " + response)));
            }
        }
    }

    private ClientLog log(Part part) throws IOException {
        return new ClientLog(part.jvm.file(), part.from, part.client, lease, history);
    }
}
