package dev.mortise.lock.mongodb;

import static com.mongodb.client.model.Filters.eq;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import com.mongodb.client.MongoCollection;
import com.mongodb.client.model.Updates;
import dev.mortise.lock.Holds;
import dev.mortise.lock.Lease;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.tck.TcpProxy;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.function.BooleanSupplier;
import java.util.stream.Stream;
import org.bson.Document;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;

/** Puts chosen calls into one batch, which the kit's concurrent calls do only by chance. */
@Thorough
class CombiningTest {
    private static final Duration LONG = Duration.ofMinutes(2);

    @AutoClose
    private static final MongoServer SERVER = MongoServer.primary();

    private final MongoCollection<Document> documents = MongoStore.locksIn(SERVER);
    private final List<Thread> callers = new ArrayList<>();

    @AutoClose
    private final TcpProxy network = new TcpProxy(SERVER.port());

    @AutoClose
    private final LockBackend backend = MongoStore.alwaysCombining("mongodb://127.0.0.1:" + network.port(), LONG);

    private interface Call<T> {
        T of(Claim claim) throws InterruptedException;
    }

    CombiningTest() throws IOException {}

    private static Claim claim() {
        return Claim.of("$" + UUID.randomUUID(), "$owner" + UUID.randomUUID(), LONG);
    }

    private Optional<Grant> acquire(Claim claim) throws InterruptedException {
        return backend.acquire(claim, Duration.ZERO).grant();
    }

    private Claim held() throws InterruptedException {
        return acquire(claim()).orElseThrow().claim();
    }

    private Claim endingIn(Duration rest) throws InterruptedException {
        Claim claim = held();
        documents.updateOne(eq(claim.name()), Updates.set("until", Instant.now().plus(rest)));
        return claim;
    }

    /** Three other calls occupy the caller's own thread and both senders, so these wait for one batch. */
    private <T> List<Future<T>> queue(Call<T> call, List<Claim> claims) {
        network.requests(TcpProxy.Mode.HOLD);
        List<Future<T>> results = new ArrayList<>();
        for (Claim claim : Stream.concat(Stream.of(claim(), claim(), claim()), claims.stream())
                .toList()) {
            FutureTask<T> task = new FutureTask<>(() -> call.of(claim));
            Thread caller = new Thread(task);
            caller.start();
            callers.add(caller);
            await().until(() -> Arrays.toString(caller.getStackTrace()).contains("Combiner.call"));
            results.add(task);
        }
        return results.subList(3, results.size());
    }

    private <T> List<T> results(List<Future<T>> calls) throws Exception {
        network.requests(TcpProxy.Mode.PASS);
        List<T> results = new ArrayList<>();
        for (Future<T> call : calls) {
            results.add(call.get());
        }
        return results;
    }

    private static AutoCloseable failing(String command, String how) {
        SERVER.command(Document.parse("{configureFailPoint: 'failCommand', mode: 'alwaysOn', data: {failCommands: ['"
                + command + "'], " + how + "}}"));
        return () -> SERVER.command(Document.parse("{configureFailPoint: 'failCommand', mode: 'off'}"));
    }

    @Test
    void eachAcquireGetsItsOwnResultAlthoughTheResponseIsLost() throws Exception {
        Grant before = acquire(claim()).orElseThrow();
        backend.release(before.claim());
        documents.updateOne(eq(before.name()), Updates.inc("token", 3_600_000_000L));
        Claim fresh = claim();
        Claim batched = claim();
        Claim repeated = endingIn(Duration.ofSeconds(50));
        List<Claim> claims = List.of(
                fresh,
                Holds.claim(before.name(), LONG),
                Holds.claim(endingIn(Duration.ofSeconds(-1)).name(), LONG),
                repeated,
                Holds.claim(held().name(), LONG),
                Holds.claim(fresh.name(), LONG),
                batched);
        List<Future<Optional<Grant>>> calls = queue(this::acquire, claims);
        BooleanSupplier lost = network.loseReplyTo(request -> request.contains(before.name()));

        List<Optional<Grant>> grants = results(calls);

        assertThat(lost.getAsBoolean()).isTrue();
        assertThat(grants).map(Optional::isPresent).containsExactly(true, true, true, true, false, false, true);
        assertThat(documents.find(eq(batched.name())).first())
                .as("only a lone call writes this")
                .doesNotContainKey("at");
        assertThat(grants.get(1).orElseThrow().token()).isEqualTo(before.token() + 3_600_000_001L);
        grants.stream()
                .flatMap(Optional::stream)
                .forEach(grant -> assertThat(backend.holder(grant.name())).hasValueSatisfying(holder -> {
                    assertThat(holder.owner()).isEqualTo(grant.owner());
                    assertThat(holder.token()).isEqualTo(grant.token());
                    assertThat(holder.rest()).isGreaterThan(Duration.ofMinutes(1));
                }));
    }

    @Test
    void eachReleaseGetsItsOwnResultAlthoughInterrupted() throws Exception {
        Claim live = held();
        Claim released = held();
        backend.release(released);
        Claim others = held();
        List<Claim> claims = List.of(
                live, held(), live, released, endingIn(Duration.ofSeconds(-1)), Holds.claim(others.name(), LONG));
        List<Future<Boolean>> calls = queue(backend::release, claims);
        callers.forEach(Thread::interrupt);

        assertThat(results(calls)).containsExactly(true, true, false, false, false, false);
        assertThat(documents.find(eq(live.name())).first())
                .containsEntry("owner", "")
                .containsKey("freed");
        assertThat(backend.holder(others.name())).isPresent();
    }

    @Test
    @SuppressWarnings("try")
    void aReleaseWhoseEvidenceIsGoneReportsNoLoss() throws Exception {
        Claim live = held();
        List<Future<Boolean>> calls = queue(backend::release, List.of(live, claim()));
        try (AutoCloseable slow = failing("find", "blockConnection: true, blockTimeMS: 3000")) {
            network.requests(TcpProxy.Mode.PASS);
            Document freed = new Document("_id", live.name()).append("owner", "");
            await().atMost(LONG)
                    .until(() ->
                            documents.updateOne(freed, Updates.set("freed", 1)).getMatchedCount() == 1);
        }
        assertUnknown(calls.get(0));
    }

    @Test
    @SuppressWarnings("try")
    void writesWithoutAMajorityDecideNothing() throws Exception {
        List<Claim> held = List.of(held(), held());
        try (AutoCloseable minority = failing("update", "writeConcernError: {code: 100, errmsg: 'too few members'}")) {
            List<Future<?>> calls = new ArrayList<>(queue(
                    this::acquire, List.of(claim(), Holds.claim(held.get(0).name(), LONG))));
            calls.addAll(queue(backend::release, held));
            network.requests(TcpProxy.Mode.PASS);
            calls.forEach(CombiningTest::assertUnknown);
        }
    }

    /** Servers before 5.0 give this error if {@code enableMajorityReadConcern} is off. */
    private static AutoCloseable withoutMajorityReads() {
        return failing("find", "namespace: 'mortise.mortise_locks', errorCode: 148");
    }

    @Test
    @SuppressWarnings("try")
    void acquiresOfABatchThatCannotBeReadAreResentAndLaterCallsGoAlone() throws Exception {
        List<Claim> claims = List.of(claim(), claim(), Holds.claim(held().name(), LONG));
        try (AutoCloseable server = withoutMajorityReads()) {
            List<Optional<Grant>> grants = results(queue(this::acquire, claims));

            assertThat(grants).map(Optional::isPresent).containsExactly(true, true, false);
            for (Grant grant : grants.stream().flatMap(Optional::stream).toList()) {
                assertThat(backend.holder(grant.name()).orElseThrow().token()).isEqualTo(grant.token());
            }
        }
        List<Claim> later = Stream.generate(CombiningTest::claim).limit(50).toList();
        assertThat(atOnce(later, claim -> acquire(claim).isPresent() && backend.release(claim)))
                .containsOnly(true);
        assertThat(later)
                .allSatisfy(claim -> assertThat(documents.find(eq(claim.name())).first())
                        .containsKey("at")
                        .doesNotContainKey("freed"));
    }

    @Test
    @SuppressWarnings("try")
    void releasesOfABatchThatCannotBeReadReportNoLoss() throws Exception {
        Claim live = held();
        try (AutoCloseable server = withoutMajorityReads()) {
            List<Future<Boolean>> calls = queue(backend::release, List.of(live, claim()));
            network.requests(TcpProxy.Mode.PASS);

            assertUnknown(calls.get(0));
            assertThat(backend.holder(live.name())).isEmpty();
        }
    }

    /** A second write would double a refusal's time, which a slow server turns into a timeout. */
    @Test
    @SuppressWarnings("try")
    void concurrentRefusalsTakeOneWriteEach() throws Exception {
        List<Claim> held =
                atOnce(Stream.generate(CombiningTest::claim).limit(64).toList(), claim -> held());
        try (LockClient client = LockClient.connect(SERVER.uri(), Map.of("lease", "2m", "call-timeout", "30s"));
                AutoCloseable slow = failing("update', 'findAndModify", "blockConnection: true, blockTimeMS: 1000")) {
            long before = writes();

            assertThat(atOnce(held, claim -> client.lock(claim.name()).tryAcquire()))
                    .containsOnly(Optional.empty());

            assertThat(writes() - before).isEqualTo(held.size());
        }
    }

    @Test
    void whileMostAcquiresAreRefusedNoneIsBatched() throws Exception {
        List<Claim> rivals = new ArrayList<>();
        for (int i = 0; i < 60; i++) {
            rivals.add(Holds.claim(held().name(), LONG));
        }
        for (Claim rival : rivals) {
            assertThat(acquire(rival)).isEmpty();
        }
        long before = writes();
        assertThat(atOnce(rivals, this::acquire)).containsOnly(Optional.empty());
        assertThat(writes() - before).isEqualTo(rivals.size());
    }

    /** Its 16 threads are too few for a batch of acquires. */
    @Test
    void aClosingClientBatchesItsReleases() throws Exception {
        List<Lease> leases = new ArrayList<>();
        long before;
        try (LockClient client = LockClient.connect(SERVER.uri(), Map.of("lease", "10m", "call-timeout", "30s"))) {
            for (int i = 0; i < 800; i++) {
                leases.add(client.lock("closing-" + i).acquire());
            }
            before = writes();
        }
        assertThat(writes() - before).isLessThan(leases.size() * 9L / 10);
        assertThat(backend.holders("closing-", 1)).isEmpty();
    }

    private static long writes() {
        Document commands = SERVER.command(new Document("serverStatus", 1))
                .getEmbedded(List.of("metrics", "commands"), Document.class);
        return Stream.of("update", "findAndModify")
                .mapToLong(command -> commands.getEmbedded(List.of(command, "total"), Long.class))
                .sum();
    }

    private <T> List<T> atOnce(List<Claim> claims, Call<T> call) throws Exception {
        List<FutureTask<T>> tasks = claims.stream()
                .map(claim -> new FutureTask<>(() -> call.of(claim)))
                .toList();
        tasks.forEach(task -> new Thread(task).start());
        return results(List.<Future<T>>copyOf(tasks));
    }

    private static void assertUnknown(Future<?> call) {
        assertThatThrownBy(call::get).cause().isInstanceOfSatisfying(LockStoreException.class, e -> {
            assertThat(e.isTransient()).isTrue();
            assertThat(e.mayHaveTakenEffect()).isTrue();
        });
    }
}
