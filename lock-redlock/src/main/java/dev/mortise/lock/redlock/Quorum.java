package dev.mortise.lock.redlock;

import dev.mortise.lock.internal.StoreFailure;
import dev.mortise.lock.redlock.Node.Memory;
import dev.mortise.lock.redlock.Node.Terms;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.StringJoiner;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.function.IntFunction;
import java.util.function.LongSupplier;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/**
 * The servers of a deployment, the sizes of its quorums, and requests to all servers at once. The other parts of the
 * protocol reach servers and time only through this class. Thread-safe.
 */
final class Quorum {
    static final long MILLI = 1_000_000;

    private final List<? extends Node> nodes;
    private final int n;

    /** The nodes by name, so that clients agree on who is asked first, in whatever order they list them. */
    private final int[] order;

    /** Any two sets of this size intersect. */
    private final int majority;

    /** A set of this size intersects every majority. For an odd number of servers it equals the majority. */
    private final int readers;

    private final LongSupplier ticker;
    private final Alarm alarm;
    private final long nodeTimeout;
    private final Consumer<String> log;

    private volatile Terms terms;
    private volatile boolean closed;

    Quorum(
            List<? extends Node> nodes,
            Terms terms,
            LongSupplier ticker,
            Alarm alarm,
            long nodeTimeout,
            Consumer<String> log) {
        this.nodes = List.copyOf(nodes);
        this.n = nodes.size();
        this.majority = n / 2 + 1;
        this.readers = n - majority + 1;
        this.terms = terms;
        this.ticker = ticker;
        this.alarm = alarm;
        this.nodeTimeout = nodeTimeout;
        this.log = log;
        this.order = IntStream.range(0, n)
                .boxed()
                .sorted(Comparator.comparing(i -> nodes.get(i).name()))
                .mapToInt(i -> i)
                .toArray();
    }

    int size() {
        return n;
    }

    int majority() {
        return majority;
    }

    int readers() {
        return readers;
    }

    long nodeTimeout() {
        return nodeTimeout;
    }

    Terms terms() {
        return terms;
    }

    void adoptTerms(Terms stored) {
        terms = stored;
    }

    Node node(int index) {
        return nodes.get(index);
    }

    /** The index of the server at this position of the cyclic order that all clients share. */
    int inSharedOrder(int position) {
        return order[position % n];
    }

    long now() {
        return ticker.getAsLong();
    }

    /** See {@link Alarm#after}. */
    Runnable after(long nanos, Runnable work) {
        return alarm.after(nanos, work);
    }

    void log(String line) {
        log.accept(line);
    }

    boolean isClosed() {
        return closed;
    }

    void close() {
        closed = true;
    }

    /** The safety margin of a lease in nanoseconds: 1 % for clock drift, and 2 ms for clock resolution. */
    static long margin(long leaseMillis) {
        return leaseMillis * MILLI / 100 + 2 * MILLI;
    }

    static int spared(int[] asked) {
        int count = 0;
        for (int each : asked) {
            count += each == 0 ? 1 : 0;
        }
        return count;
    }

    interface Counting<A> {
        void on(int node, A answer);

        boolean decided();

        /** Called once. With a failure if fewer than a majority answered. */
        void end(int answers, @Nullable StoreFailure silence);
    }

    /**
     * Sends a request to the servers, and counts responses until they decide, all are in, or the node timeout passes.
     *
     * @param those 0 for each server to skip and count as answered; null to skip none
     */
    <A> void gather(int @Nullable [] those, IntFunction<CompletableFuture<A>> call, Counting<A> counting) {
        Object guard = new Object();
        boolean[] done = new boolean[n];
        @Nullable String[] silent = new String[n];
        int known = those == null ? 0 : spared(those);
        int[] count = {known, known}; // answers, ends
        boolean[] over = new boolean[1];
        Runnable end = () -> {
            StoreFailure failure = null;
            int answers;
            synchronized (guard) {
                if (over[0]) {
                    return;
                }
                over[0] = true;
                answers = count[0];
                if (answers < majority) {
                    StringJoiner names =
                            new StringJoiner("; ", answers + " of " + n + " servers answered, no majority (", ")");
                    for (int i = 0; i < n; i++) {
                        String why = silent[i];
                        boolean answered = done[i] || (those != null && those[i] == 0);
                        names.add(
                                nodes.get(i).name() + ": " + (why != null ? why : answered ? "answered" : noAnswer()));
                    }
                    failure = new StoreFailure(
                            Failures.kind(
                                    Arrays.stream(silent)
                                            .filter(Failures::isPermanent)
                                            .count(),
                                    n),
                            names.toString(),
                            "check that the servers run and can be reached",
                            true,
                            null);
                }
            }
            counting.end(answers, failure);
        };
        Runnable timer = alarm.after(nodeTimeout, end);
        for (int i = 0; i < n; i++) {
            if (those != null && those[i] == 0) {
                continue;
            }
            int node = i;
            then(call.apply(i), (answer, failure) -> {
                boolean ends;
                synchronized (guard) {
                    if (over[0] || done[node]) {
                        return;
                    }
                    done[node] = true;
                    count[1]++;
                    if (answer != null) {
                        count[0]++;
                        counting.on(node, answer);
                    } else {
                        silent[node] = Failures.why(failure);
                    }
                    ends = count[1] == n || (count[0] >= majority && counting.decided());
                }
                if (ends) {
                    timer.run();
                    end.run();
                }
            });
        }
    }

    /**
     * Reads the state of all servers except {@code without}. Each element is a {@link Memory} or a failure text.
     *
     * @param enough completes early when this many servers have data
     */
    CompletableFuture<List<Object>> memories(int without, int enough) {
        CompletableFuture<List<Object>> result = new CompletableFuture<>();
        Object[] found = new Object[n];
        int[] open = {without < 0 ? n : n - 1};
        int[] remember = new int[1];
        Runnable end = () -> {
            List<Object> all = new ArrayList<>(n);
            synchronized (found) {
                for (int i = 0; i < n; i++) {
                    all.add(found[i] == null ? i == without ? "not asked" : noAnswer() : found[i]);
                }
            }
            result.complete(all);
        };
        Runnable timer = alarm.after(nodeTimeout, end);
        for (int i = 0; i < n; i++) {
            if (i == without) {
                continue;
            }
            int node = i;
            then(nodes.get(i).memory(), (memory, failure) -> {
                boolean last;
                synchronized (found) {
                    if (found[node] != null) {
                        return;
                    }
                    found[node] = memory == null ? Failures.why(failure) : memory;
                    remember[0] += memory != null && !memory.lost() ? 1 : 0;
                    last = --open[0] == 0 || remember[0] >= enough;
                }
                if (last) {
                    timer.run();
                    end.run();
                }
            });
        }
        return result;
    }

    CompletableFuture<Void> later(long nanos) {
        CompletableFuture<Void> future = new CompletableFuture<>();
        if (nanos <= 0) {
            future.complete(null);
        } else {
            Runnable unused = alarm.after(nanos, () -> future.complete(null));
        }
        return future;
    }

    void all(List<CompletableFuture<?>> futures, Runnable then) {
        then(CompletableFuture.allOf(futures.toArray(CompletableFuture[]::new)), (x, failure) -> then.run());
    }

    /** Like {@code whenComplete}, but logs an exception from the handler. */
    <T> void then(CompletableFuture<T> future, BiConsumer<@Nullable T, @Nullable Throwable> handler) {
        CompletableFuture<T> unused = future.whenComplete((value, failure) -> {
            try {
                handler.accept(value, failure);
            } catch (RuntimeException e) {
                log.accept("a defect of lock-redlock: " + e);
                throw e;
            }
        });
    }

    String noAnswer() {
        return "no answer within " + nodeTimeout / MILLI + " ms";
    }
}
