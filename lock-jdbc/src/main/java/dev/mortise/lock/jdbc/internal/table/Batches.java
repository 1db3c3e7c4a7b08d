package dev.mortise.lock.jdbc.internal.table;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.internal.call.Combiner;
import dev.mortise.lock.internal.call.StoreFailure;
import dev.mortise.lock.internal.concurrent.Deadline;
import dev.mortise.lock.jdbc.internal.sql.BatchDialect;
import dev.mortise.lock.jdbc.internal.sql.BatchStatements;
import dev.mortise.lock.jdbc.internal.sql.BatchStatements.Entry;
import dev.mortise.lock.jdbc.internal.sql.Dialect;
import dev.mortise.lock.jdbc.internal.sql.Failures;
import dev.mortise.lock.jdbc.internal.sql.Row;
import dev.mortise.lock.jdbc.internal.sql.StoredLayout;
import dev.mortise.lock.jdbc.internal.sql.TableConnections;
import dev.mortise.lock.jdbc.internal.sql.TableConnections.Call;
import dev.mortise.lock.jdbc.internal.sql.TableConnections.SqlEffect;
import dev.mortise.lock.jdbc.internal.sql.TableConnections.Work;
import dev.mortise.lock.spi.Attempt;
import dev.mortise.lock.spi.Claim;
import java.sql.SQLException;
import java.time.Duration;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.TreeMap;
import java.util.stream.Collectors;

/**
 * Combines concurrent acquires, releases and lookups into one statement each. A batch decides only the ordinary cases.
 * A call runs alone if its row is unusual, if it writes a locked row or a name that occurs twice, or if the database
 * rejects the statement, so that it cannot delay or fail the others. Thread-safe.
 */
final class Batches {
    private static final String THREADS = "mortise-jdbc-batch";

    private record Request(Claim claim, Entry entry, boolean durable) {}

    private record Lookup(String name, Call call) {}

    private final Dialect dialect;
    private final TableConnections connections;
    private final Combiner<Request, Attempt> acquires;
    private final Combiner<Request, Boolean> releases;
    private final Combiner<Lookup, Optional<Row>> lookups;

    Batches(Dialect dialect, TableConnections connections, Duration callTimeout) {
        this.dialect = dialect;
        this.connections = connections;
        acquires = Combiner.ofAcquires(THREADS, connections.batchesAtOnce(), callTimeout, this::acquireAll);
        releases = Combiner.ofReleases(THREADS, connections.batchesAtOnce(), callTimeout, this::releaseAll);
        lookups = new Combiner<>(THREADS, connections.batchesAtOnce(), callTimeout, this::lookUpAll);
    }

    Attempt acquire(Claim claim, long leaseMillis, Deadline deadline, Combiner.Alone<Attempt> alone)
            throws InterruptedException {
        return call(acquires, "acquire ", claim, leaseMillis, true, deadline, alone);
    }

    boolean release(Claim claim, boolean durable, Deadline deadline, Combiner.Alone<Boolean> alone)
            throws InterruptedException {
        return call(releases, "release ", claim, 0, durable, deadline, alone);
    }

    /** Returns the row of an encoded name. A call never joins a statement in flight, so it sees each earlier write. */
    Optional<Row> lookUp(String name, Call call) throws InterruptedException {
        String operation = "read the holder of " + name;
        Combiner.Alone<Optional<Row>> alone = () -> Optional.ofNullable(connections.lookUp(operation, name, call));
        try {
            return dialect instanceof BatchDialect
                    ? lookups.call(new Lookup(name, call), name.length() + 16, call.deadline(), alone)
                    : alone.run();
        } catch (StoreFailure e) {
            throw e.withoutEffect().toException(dialect.store(), operation);
        }
    }

    private <R> R call(
            Combiner<Request, R> combiner,
            String verb,
            Claim claim,
            long leaseMillis,
            boolean durable,
            Deadline deadline,
            Combiner.Alone<R> alone)
            throws InterruptedException {
        Entry entry = new Entry(StoredLayout.encode(claim.name()), claim.owner(), leaseMillis);
        int bytes = entry.name().length() + entry.owner().length() + 16;
        try {
            return dialect instanceof BatchDialect
                    ? combiner.call(new Request(claim, entry, durable), bytes, deadline, alone)
                    : alone.run();
        } catch (StoreFailure e) {
            throw e.toException(dialect.store(), verb + entry.name());
        }
    }

    private List<Optional<Attempt>> acquireAll(List<Request> requests, Deadline deadline)
            throws StoreFailure, InterruptedException {
        Map<String, Request> open = firstOfEachName(requests);
        IdentityHashMap<Request, Attempt> results = new IdentityHashMap<>();
        Call call = connections.forAcquireBatch(deadline);
        record Granted(List<Map.Entry<String, Long>> tokens, long since) {}
        send(SqlEffect.WRITE, call, (db, since) -> {
                    dialect.stalledCommits().beforeAcquire(db.session);
                    return new Granted(statements().acquire(db, entries(open)), since);
                })
                .ifPresent(granted -> {
                    for (Map.Entry<String, Long> token : granted.tokens()) {
                        Request request = Objects.requireNonNull(open.remove(token.getKey()));
                        Duration lease = Duration.ofMillis(request.entry().leaseMillis());
                        results.put(
                                request,
                                Attempt.granted(request.claim().granted(lease, token.getValue(), granted.since())));
                    }
                });
        for (Map.Entry<String, Row> found : lookUpRefused(open, call)) {
            Request request = Objects.requireNonNull(open.get(found.getKey()));
            Row row = found.getValue();
            if (row.hasKnownFormat()
                    && row.live()
                    && row.remaining <= row.leaseMillis + 1
                    && !request.entry().owner().equals(row.owner)) {
                results.put(request, Attempt.held(TableAcquisition.PAUSE, Duration.ofMillis(row.remaining)));
            }
        }
        return requests.stream()
                .map(each -> Optional.ofNullable(results.get(each)))
                .toList();
    }

    /**
     * Reads the rows of the names that the batch did not grant. If the read fails, it returns no rows, and those calls
     * run alone. Throwing would also fail the calls that the same batch has already granted.
     */
    private List<Map.Entry<String, Row>> lookUpRefused(Map<String, Request> refused, Call call)
            throws InterruptedException {
        try {
            return refused.isEmpty()
                    ? List.of()
                    : send(SqlEffect.NONE, call, (db, since) -> statements().lookUp(db, entries(refused)))
                            .orElse(List.of());
        } catch (StoreFailure e) {
            return List.of();
        }
    }

    private List<Optional<Boolean>> releaseAll(List<Request> requests, Deadline deadline)
            throws StoreFailure, InterruptedException {
        Map<String, Request> open = firstOfEachName(requests);
        boolean durable = requests.stream().anyMatch(Request::durable);
        IdentityHashMap<Request, Boolean> results = new IdentityHashMap<>();
        send(
                        SqlEffect.WRITE,
                        connections.forReleaseBatch(deadline),
                        (db, since) -> statements().release(db, entries(open), durable))
                .orElse(List.of())
                .forEach(name -> results.put(Objects.requireNonNull(open.get(name)), true));
        return requests.stream()
                .map(each -> Optional.ofNullable(results.get(each)))
                .toList();
    }

    private List<Optional<Optional<Row>>> lookUpAll(List<Lookup> requests, Deadline deadline)
            throws StoreFailure, InterruptedException {
        List<Entry> names = requests.stream()
                .map(Lookup::name)
                .distinct()
                .sorted()
                .map(name -> new Entry(name, "", 0))
                .toList();
        Optional<Map<String, Row>> found = send(
                SqlEffect.NONE,
                new Call(requests.getFirst().call().lane(), deadline),
                (db, since) -> statements().lookUp(db, names).stream()
                        .collect(Collectors.toMap(Map.Entry::getKey, Map.Entry::getValue)));
        return requests.stream()
                .map(each -> found.map(rows -> Optional.ofNullable(rows.get(each.name())))
                        .filter(row -> row.map(Row::hasKnownFormat).orElse(true)))
                .toList();
    }

    /** Sorts by name, so that overlapping batches lock their rows in the same order. */
    private static Map<String, Request> firstOfEachName(List<Request> requests) {
        Map<String, Request> byName = new TreeMap<>();
        requests.forEach(request -> byName.putIfAbsent(request.entry().name(), request));
        return byName;
    }

    private static List<Entry> entries(Map<String, Request> requests) {
        return requests.values().stream().map(Request::entry).toList();
    }

    /**
     * Sends the work without retries, because the callers in a batch cannot be interrupted while it runs. Returns empty
     * if the database was busy or rejected the statement. A single row may be the cause, so each call then runs alone.
     */
    private <T> Optional<T> send(SqlEffect effect, Call call, Work<T> work) throws StoreFailure, InterruptedException {
        try {
            return connections.sendOnce("a batch of calls", effect, call, work);
        } catch (LockStoreException e) {
            // An error without a state is not the server's, so the statement may have run.
            if (e.getCause() instanceof SQLException cause && (e.isTransient() || cause.getSQLState() == null)) {
                throw Failures.of(dialect, cause, e.mayHaveTakenEffect());
            }
            return Optional.empty();
        }
    }

    private BatchStatements statements() {
        return ((BatchDialect) dialect).batches();
    }

    void close() {
        acquires.close();
        releases.close();
        lookups.close();
    }
}
