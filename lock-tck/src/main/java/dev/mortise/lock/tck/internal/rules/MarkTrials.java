package dev.mortise.lock.tck.internal.rules;

import static dev.mortise.lock.tck.internal.rules.Trial.require;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.internal.Threads;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.tck.Faults;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.OptionalLong;
import java.util.Set;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BooleanSupplier;
import java.util.stream.Stream;

/** Rules 9.1 to 9.5. Marks never expire, so a trial uses few names. Each method returns how many cases it tried. */
final class MarkTrials {
    private static final int LONGEST_NAME = 500;
    private static final long LARGEST = (1L << 53) - 1;

    private MarkTrials() {}

    static int compareAndSet(Trial trial) {
        LockBackend one = trial.connect();
        LockBackend two = trial.connect();
        String name = trial.newName();
        refused(one.advance(trial.claim(name), -1, 7), 0, "a read of a new mark");
        refused(read(trial, two, name), 0, "a second read of a new mark");
        Claim first = trial.claim(name);
        accepted(one.advance(first, 0, 9), "an advance from 0 of a new mark");
        accepted(one.advance(first, 0, 9), "a retry by the owner that set the mark");
        accepted(one.advance(first, 9, 50), "another call by the owner that set the mark");
        refused(read(trial, two, name), 9, "a read after that owner's further calls");
        refused(two.advance(trial.claim(name), 8, 9), 9, "an advance from 8 to 9");
        refused(two.advance(trial.claim(name), 8, 20), 9, "an advance from 8 to 20");
        accepted(two.advance(trial.claim(name), 9, 10), "an advance from 9 of the mark 9");
        refused(one.advance(first, 0, 9), 10, "a retry by an earlier owner");
        refused(one.advance(trial.claim(name), 9, 11), 10, "an advance from 9");
        accepted(one.advance(trial.claim(name), 100, LARGEST - 1), "an advance from 100 of the mark 10");
        refused(two.advance(trial.claim(name), LARGEST - 2, LARGEST), LARGEST - 1, "an advance from 2^53 - 3");
        accepted(two.advance(trial.claim(name), LARGEST - 1, LARGEST), "an advance to 2^53 - 1");
        refused(read(trial, one, name), LARGEST, "a read of the largest mark");
        accepted(one.advance(trial.claim(name), Long.MAX_VALUE, 1), "a reset");
        refused(read(trial, two, name), 1, "a read after a reset");
        accepted(two.advance(trial.claim(name), 1, 2), "an advance after a reset");
        one.close();
        two.close();
        refused(read(trial, trial.connect(), name), 2, "a read after the clients closed");
        return 19;
    }

    static int names(Trial trial) throws InterruptedException {
        LockBackend backend = trial.connect();
        String prefix = trial.newName();
        List<String> names = awkwardNames(prefix, trial.settings().alone());
        for (int i = 0; i < names.size(); i++) {
            accepted(
                    backend.advance(trial.claim(names.get(i)), 0, i + 1),
                    "the first advance of " + Names.show(names.get(i)));
        }
        String name = names.get(0);
        require(backend.holder(name).isEmpty(), "holder() reported a mark as a holder");
        Grant held = Trial.acquire(backend, name, trial.longLease());
        refused(read(trial, backend, name), 1, "a read while the lock is held");
        accepted(trial.connect().advance(trial.claim(name), 1, 1), "an advance while another client holds the lock");
        require(backend.release(held.claim()) || Trial.overdue(held), "an advance ended the lock of the same name");
        for (int i = 0; i < names.size(); i++) {
            refused(read(trial, backend, names.get(i)), i + 1, "a read of " + Names.show(names.get(i)));
        }
        return names.size();
    }

    private static List<String> awkwardNames(String prefix, boolean alone) {
        String stem = prefix + "\u00e9".repeat((LONGEST_NAME - 2 - prefix.length()) / 2);
        String longest = stem + "x".repeat(LONGEST_NAME - 1 - bytes(stem));
        Set<String> names = new LinkedHashSet<>(List.of(prefix + "n", prefix + "N", longest + "a", longest + "b"));
        if (alone) {
            Names.pairs(prefix, false).forEach(pair -> names.addAll(List.of(pair)));
            names.addAll(Names.unusual(prefix, false));
            names.add(prefix + "/".repeat(LONGEST_NAME - prefix.length()));
            names.removeIf(name -> bytes(name) > LONGEST_NAME);
        }
        return new ArrayList<>(names);
    }

    private static int bytes(String name) {
        return name.getBytes(StandardCharsets.UTF_8).length;
    }

    static int simultaneous(Trial trial) throws Exception {
        List<LockBackend> backends = Stream.generate(trial::connect).limit(4).toList();
        String name = trial.newName();
        int rounds = 40;
        for (int round = 0; round < rounds; round++) {
            // The first write of a mark often uses a different statement from later writes.
            boolean fresh = trial.settings().alone() && round % 2 == 1;
            race(trial, backends, fresh ? trial.newName() : name, fresh ? 0 : round);
        }
        return rounds;
    }

    private static void race(Trial trial, List<LockBackend> backends, String name, long from) throws Exception {
        CyclicBarrier start = new CyclicBarrier(backends.size());
        AtomicInteger winners = new AtomicInteger();
        Trial.inParallel(backends.size(), i -> {
            Claim by = trial.claim(name);
            start.await();
            OptionalLong response = backends.get(i).advance(by, from, from + 1);
            if (response.isEmpty()) {
                winners.incrementAndGet();
            } else {
                refused(response, from + 1, "an advance that lost a race");
            }
        });
        require(winners.get() <= 1, winners + " simultaneous advances from " + from + " succeeded");
        if (winners.get() == 1) {
            refused(read(trial, backends.get(0), name), from + 1, "a read after a race");
        }
    }

    static int lostResponses(Trial trial) throws Exception {
        Faults faults = trial.faults();
        LockBackend backend = trial.connect();
        String name = trial.newName();
        int lost = 0;
        for (long mark = 0; mark < 8 && lost < 4; mark++) {
            Claim by = trial.claim(name);
            Claim rival = trial.claim(name);
            for (Claim claim : List.of(by, rival)) {
                // This read also reconnects, so that the lost response is not that of a handshake.
                advanceWithRetries(trial, backend, trial.claim(name), -1, 1);
                BooleanSupplier dropped = faults.loseReply();
                OptionalLong response;
                try {
                    response = backend.advance(claim, mark, mark + 1);
                } catch (LockStoreException e) {
                    faults.heal();
                    if (!e.mayHaveTakenEffect() && claim.equals(by)) {
                        OptionalLong now = advanceWithRetries(trial, backend, trial.claim(name), -1, 1);
                        refused(now, mark, "a read after an advance that failed with mayHaveTakenEffect() false");
                    }
                    response = advanceWithRetries(trial, backend, claim, mark, mark + 1);
                } finally {
                    faults.heal();
                }
                lost += dropped.getAsBoolean() ? 1 : 0;
                if (claim.equals(by)) {
                    accepted(response, "an advance that was retried after a lost response");
                } else {
                    refused(response, mark + 1, "a second owner's advance whose response was lost");
                }
            }
        }
        if (lost == 0) {
            throw new Trial.Untestable("Faults.loseReply() dropped no response to an advance");
        }
        return lost;
    }

    static int interrupts(Trial trial) throws Exception {
        LockBackend backend = trial.connect();
        String name = trial.newName();
        interrupt(trial, backend, trial.claim(name), 0, true);
        Faults faults = trial.store().faults().orElse(null);
        if (faults == null) {
            return 1;
        }
        trial.closeLater(faults::heal);
        faults.delayReplies(trial.seconds(0.1));
        interrupt(trial, backend, trial.claim(name), 1, false);
        return 2;
    }

    /** Interrupts an advance before it starts, or while its response is delayed. */
    private static void interrupt(Trial trial, LockBackend backend, Claim by, long from, boolean before)
            throws Exception {
        FutureTask<Boolean> call = new FutureTask<>(() -> {
            if (before) {
                Thread.currentThread().interrupt();
            }
            try {
                accepted(backend.advance(by, from, from + 1), "an interrupted advance");
            } catch (LockStoreException e) {
                // The outcome is unknown; the retry below settles it.
            }
            return Thread.interrupted();
        });
        Thread thread = Threads.start("lock-tck", call);
        if (!before) {
            trial.pause(0.03);
            thread.interrupt();
        }
        boolean kept = Trial.await(call, trial.seconds(20), "an interrupted advance");
        require(kept || !before, "advance cleared the thread's interrupt status");
        trial.store().faults().ifPresent(Faults::heal);
        accepted(advanceWithRetries(trial, backend, by, from, from + 1), "the retry of an interrupted advance");
        refused(read(trial, backend, by.name()), from + 1, "a read after an interrupted advance");
    }

    private static OptionalLong advanceWithRetries(Trial trial, LockBackend backend, Claim by, long from, long to)
            throws InterruptedException {
        Duration limit = trial.seconds(10);
        long began = System.nanoTime();
        while (true) {
            try {
                return backend.advance(by, from, to);
            } catch (LockStoreException e) {
                if (System.nanoTime() - began > limit.toNanos()) {
                    throw e;
                }
                trial.pause(0.02);
            }
        }
    }

    private static OptionalLong read(Trial trial, LockBackend backend, String name) {
        return backend.advance(trial.claim(name), -1, 1);
    }

    private static void accepted(OptionalLong response, String call) {
        require(response.isEmpty(), call + " was refused with the mark " + response.orElse(0));
    }

    private static void refused(OptionalLong response, long mark, String call) {
        require(
                response.equals(OptionalLong.of(mark)),
                call + " returned " + (response.isEmpty() ? "empty" : response.getAsLong()) + " instead of the mark "
                        + mark);
    }
}
