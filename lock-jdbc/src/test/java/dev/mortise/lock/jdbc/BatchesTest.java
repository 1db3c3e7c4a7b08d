package dev.mortise.lock.jdbc;

import static dev.mortise.lock.jdbc.TestStore.acquire;
import static dev.mortise.lock.jdbc.TestStore.claim;
import static dev.mortise.lock.jdbc.TestStore.granted;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.jdbc.TestStore.Kind;
import dev.mortise.lock.jdbc.internal.table.TableBackend;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.Holder;
import dev.mortise.lock.spi.LockBackend;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Function;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/** Concurrent calls share statements, and each keeps its own outcome. */
@Timeout(120)
class BatchesTest {
    private static final Duration LONG = Duration.ofMinutes(5);

    @TempDir
    Path folder;

    private TestStore store;
    private LockBackend client;
    private LockBackend rival;

    /** Statements wait for this. */
    private volatile CompletableFuture<Boolean> gate = CompletableFuture.completedFuture(true);

    private final AtomicInteger statements = new AtomicInteger();
    private volatile boolean losesWrites;
    private volatile boolean losesReads;

    static Stream<Kind> kinds() {
        return Kind.matching("POSTGRESQL|MARIADB|MYSQL");
    }

    private void open(Kind kind) {
        store = kind.open(folder);
        rival = store.client();
        // Four connections allow one batch at a time.
        client = store.opened(TableBackend.open(
                store.dialect(LONG, connection -> TestStore.losing(connection, this::onStatement)),
                TestStore.context(LONG),
                4));
    }

    private boolean onStatement(String sql) {
        if (Thread.currentThread().getName().startsWith("mortise-jdbc-pool")) {
            // The pool is checking a new connection.
            return false;
        }
        statements.incrementAndGet();
        gate.join();
        return sql.startsWith("INSERT") || sql.startsWith("UPDATE") ? losesWrites : losesReads;
    }

    @AfterEach
    void close() throws Exception {
        gate.complete(true);
        store.close();
    }

    /** Queues the calls behind a lone call and a batch, so that they all go into the next batch. */
    private <T> List<Future<T>> together(List<Claim> claims, Function<Claim, T> call) {
        gate = new CompletableFuture<>();
        statements.set(0);
        List<Future<T>> results = new ArrayList<>();
        List<Future<T>> before = new ArrayList<>();
        for (int i = 1; i <= 2; i++) {
            Claim ahead = claim("ahead-" + TestStore.owner());
            before.add(parked(() -> call.apply(ahead)));
            int sent = i;
            await().until(() -> statements.get() == sent);
        }
        claims.forEach(claim -> results.add(parked(() -> call.apply(claim))));
        gate.complete(true);
        await().atMost(Duration.ofMinutes(1)).until(() -> before.stream().allMatch(Future::isDone));
        return results;
    }

    /** Queues the lookups behind a lone one. Their batches wait for its connection, so they need at most two. */
    private List<Future<Optional<Holder>>> lookUpTogether(List<Claim> claims) {
        gate = new CompletableFuture<>();
        statements.set(0);
        Future<?> ahead = parked(() -> client.holder("ahead"));
        await().until(() -> statements.get() == 1);
        List<Future<Optional<Holder>>> results = new ArrayList<>();
        claims.forEach(claim -> results.add(parked(() -> client.holder(claim.name()))));
        gate.complete(true);
        await().until(ahead::isDone);
        return results;
    }

    private static <T> Future<T> parked(Callable<T> call) {
        FutureTask<T> task = new FutureTask<>(call);
        Thread thread = new Thread(task);
        thread.start();
        await().pollDelay(Duration.ZERO)
                .pollInterval(Duration.ofMillis(2))
                .until(() ->
                        thread.getState() == Thread.State.TIMED_WAITING || thread.getState() == Thread.State.WAITING);
        return task;
    }

    private static <T> List<T> results(List<Future<T>> futures) throws Exception {
        List<T> results = new ArrayList<>();
        for (Future<T> future : futures) {
            results.add(future.get(1, TimeUnit.MINUTES));
        }
        return results;
    }

    private static List<Claim> claims(int count) {
        return IntStream.range(0, count)
                .mapToObj(i -> claim("n" + i + " \"'\\\u00e4{,}", TestStore.LEASE.plusSeconds(i)))
                .toList();
    }

    @ParameterizedTest
    @MethodSource("kinds")
    void eachCallOfABatchGetsItsOwnResult(Kind kind) throws Exception {
        open(kind);
        List<Claim> claims = claims(40);
        // Of every four names, one is held, one was released, one has expired and one is new.
        List<Grant> earlier = new ArrayList<>();
        for (int i = 0; i < 40; i++) {
            Grant grant = granted(
                    rival, claim(i % 4 == 3 ? "other" + i : claims.get(i).name()));
            earlier.add(grant);
            if (i % 4 == 1) {
                assertThat(rival.release(grant.claim())).isTrue();
            } else if (i % 4 == 2) {
                store.expire(grant.name());
            }
        }

        List<Optional<Grant>> grants = results(together(claims, claim -> acquire(client, claim)));

        assertThat(statements.get()).isLessThanOrEqualTo(kind == Kind.MYSQL ? 9 : 4);
        List<Claim> own = new ArrayList<>();
        for (int i = 0; i < 40; i++) {
            Claim claim = claims.get(i);
            var holder = rival.holder(claim.name()).orElseThrow();
            if (i % 4 == 0) {
                assertThat(grants.get(i)).isEmpty();
                assertThat(holder.owner()).isEqualTo(earlier.get(i).owner());
            } else {
                Grant grant = grants.get(i).orElseThrow();
                assertThat(holder.owner()).isEqualTo(claim.owner());
                assertThat(grant.token())
                        .isEqualTo(holder.token())
                        .isGreaterThan(earlier.get(i).token());
                assertThat(holder.lease()).contains(claim.lease());
                own.add(claim);
            }
        }
        assertThat(results(together(own, client::release))).containsOnly(true);
        assertThat(statements.get()).isLessThan(10);
        assertThat(results(together(claims, client::release))).containsOnly(false);
        assertThat(rival.holders("n", 100)).hasSize(10);
    }

    @ParameterizedTest
    @MethodSource("kinds")
    void aBatchGrantsANameOnceAndRepeatsItsToken(Kind kind) throws Exception {
        open(kind);
        List<Claim> claims = List.of(claim("same"), claim("same"), claim("same"));
        List<Optional<Grant>> first = results(together(claims, claim -> acquire(client, claim)));
        List<Optional<Grant>> again = results(together(claims, claim -> acquire(client, claim)));

        assertThat(first).filteredOn(Optional::isPresent).hasSize(1);
        assertThat(again.get(0).orElseThrow().token())
                .isEqualTo(first.get(0).orElseThrow().token());
        assertThat(again.subList(1, 3)).allMatch(Optional::isEmpty);
    }

    @ParameterizedTest
    @MethodSource("kinds")
    void aLockedRowDelaysOnlyItsOwnCall(Kind kind) throws Exception {
        open(kind);
        Claim former = claim("locked");
        granted(rival, former);
        assertThat(rival.release(former)).isTrue();
        List<Claim> claims =
                Stream.concat(Stream.of(claim("locked")), claims(40).stream()).toList();
        Connection outsider = store.sql();
        outsider.setAutoCommit(false);
        for (Function<Claim, Boolean> call : List.<Function<Claim, Boolean>>of(
                claim -> acquire(client, claim).isPresent(), client::release)) {
            execute(outsider, "SELECT * FROM mortise_lock WHERE name = 'locked' FOR UPDATE");
            List<Future<Boolean>> calls = together(claims, call);

            assertThat(results(calls.subList(1, 41))).containsOnly(true);
            // The others were not sent one by one after a failed batch.
            assertThat(statements.get()).isLessThan(30);
            assertThat(calls.get(0)).isNotDone();
            outsider.rollback();
            assertThat(results(calls)).containsOnly(true);
        }
    }

    @ParameterizedTest
    @MethodSource("kinds")
    void aRowThatTheDatabaseOrTheClientRejectsFailsOnlyItsOwnCall(Kind kind) throws Exception {
        open(kind);
        store.change("INSERT INTO mortise_lock VALUES ('future', 2, 'table', 1, NULL, 1, 1)");
        store.change("ALTER TABLE mortise_lock ADD CONSTRAINT not_bad CHECK (name <> 'bad')");
        for (String name : List.of("future", "bad")) {
            List<Future<Optional<Grant>>> calls = together(
                    List.of(claim("a" + name), claim(name), claim("z" + name)), claim -> acquire(client, claim));

            assertThat(results(List.of(calls.get(0), calls.get(2)))).allMatch(Optional::isPresent);
            assertThatThrownBy(calls.get(1)::get)
                    .cause()
                    .isInstanceOf(LockStoreException.class)
                    .hasMessageContaining("acquire " + name);
        }
    }

    @ParameterizedTest
    @MethodSource("kinds")
    void aLostResponseMakesEveryCallUnknown(Kind kind) throws Exception {
        open(kind);
        List<Claim> claims = claims(10);
        losesWrites = true;

        assertUnknown(together(claims, claim -> acquire(client, claim)));
        assertThat(rival.holders("n", 100)).hasSize(10);
        assertUnknown(together(claims, client::release));
        assertThat(rival.holders("n", 100)).isEmpty();
    }

    @ParameterizedTest
    @MethodSource("kinds")
    void lookupsShareAStatement(Kind kind) throws Exception {
        open(kind);
        List<Claim> claims = claims(40);
        // Of every four names, one is held, one was released, one has expired and one is new.
        for (int i = 0; i < 40; i += 4) {
            claims.subList(i, i + 3).forEach(claim -> granted(rival, claim));
            assertThat(rival.release(claims.get(i + 1))).isTrue();
            store.expire(claims.get(i + 2).name());
        }
        List<Claim> twice = Stream.concat(claims.stream(), claims.stream()).toList();

        List<Optional<Holder>> holders = results(lookUpTogether(twice));

        assertThat(statements.get()).isLessThanOrEqualTo(3);
        for (int i = 0; i < 80; i++) {
            assertThat(holders.get(i).map(Holder::owner))
                    .isEqualTo(i % 4 == 0 ? Optional.of(twice.get(i).owner()) : Optional.empty());
        }
        Holder alone = rival.holder(claims.getFirst().name()).orElseThrow();
        assertThat(holders.getFirst().orElseThrow())
                .returns(alone.token(), Holder::token)
                .returns(alone.lease(), Holder::lease);
    }

    @ParameterizedTest
    @MethodSource("kinds")
    void aLookupAmongOthersSeesEachEarlierWrite(Kind kind) throws Exception {
        open(kind);
        AtomicBoolean done = new AtomicBoolean();
        try (ExecutorService threads = Executors.newCachedThreadPool()) {
            for (int i = 0; i < 4; i++) {
                threads.execute(() -> {
                    while (!done.get()) {
                        client.holder("a");
                    }
                });
            }
            try {
                for (int i = 0; i < 50; i++) {
                    Claim claim = claim("a");
                    granted(rival, claim);
                    assertThat(client.holder("a").map(Holder::owner)).hasValue(claim.owner());
                    assertThat(rival.release(claim)).isTrue();
                    assertThat(client.holder("a")).isEmpty();
                }
            } finally {
                done.set(true);
            }
        }
    }

    @ParameterizedTest
    @MethodSource("kinds")
    void aRowOfAnUnknownFormatFailsOnlyItsOwnLookup(Kind kind) throws Exception {
        open(kind);
        store.change("INSERT INTO mortise_lock VALUES ('future', 2, 'table', 1, NULL, 1, 1)");
        List<Future<Optional<Holder>>> calls = lookUpTogether(List.of(claim("a"), claim("future")));

        assertThat(calls.get(0).get()).isEmpty();
        assertThatThrownBy(calls.get(1)::get).hasMessageContaining("read the holder of future: its row has format 2");
    }

    @ParameterizedTest
    @MethodSource("kinds")
    void aLostResponseFailsEveryLookupWithoutAnEffect(Kind kind) throws Exception {
        open(kind);
        losesReads = true;

        for (Future<Optional<Holder>> call : lookUpTogether(claims(10))) {
            assertThatThrownBy(call::get)
                    .cause()
                    .isInstanceOfSatisfying(
                            LockStoreException.class,
                            e -> assertThat(e.mayHaveTakenEffect()).isFalse());
        }
        losesReads = false;
        assertThat(client.holder("a")).isEmpty();
    }

    private static <T> void assertUnknown(List<Future<T>> calls) {
        for (Future<T> call : calls) {
            assertThatThrownBy(call::get)
                    .cause()
                    .isInstanceOfSatisfying(
                            LockStoreException.class,
                            e -> assertThat(e.mayHaveTakenEffect()).isTrue());
        }
    }

    private static void execute(Connection connection, String sql) throws SQLException {
        try (Statement statement = connection.createStatement()) {
            statement.execute(sql);
        }
    }
}
