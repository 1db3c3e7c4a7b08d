package dev.mortise.lock.redis;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.Lease;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.QuietLog;
import dev.mortise.lock.RealTime;
import dev.mortise.lock.Slow;
import dev.mortise.lock.spi.Attempt;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.tck.TcpProxy;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;

/** Waiting for a release: one connection, little polling, and no wake-up that is lost for ever. */
@ExtendWith(QuietLog.class)
class WaitingTest {
    private static final Duration LONG = Duration.ofSeconds(60);

    private RedisStore store;
    private RedisBackend holder;

    /** Does not poll unless a test replaces it, so only a notification or the end of a lease wakes it. */
    private RedisBackend waiter;

    private final ExecutorService threads = Executors.newCachedThreadPool();

    @BeforeEach
    void start() throws InterruptedException {
        store = new RedisStore();
        // The holder is not behind the network that fails.
        holder = RedisStore.connect(store.server.port(), RedisStore.CALL_TIMEOUT, Map.of());
        waiter = withoutPolling(RedisStore.CALL_TIMEOUT);
        // So that the server has the scripts, and each run of them is one request.
        holder.release(hold("scripts").claim());
    }

    @AfterEach
    void stop() throws InterruptedException {
        threads.shutdownNow();
        waiter.close();
        holder.close();
        store.close();
        assertThat(threads.awaitTermination(20, TimeUnit.SECONDS)).isTrue();
    }

    private RedisBackend withoutPolling(Duration callTimeout) {
        RedisBackend backend = store.connect(callTimeout);
        backend.waiters.pollInterval = TimeUnit.HOURS.toNanos(1);
        return backend;
    }

    /** For a test that waits until a call times out. */
    private void useShortCallTimeout() {
        waiter.close();
        waiter = withoutPolling(Duration.ofSeconds(3));
    }

    private void usePollingWaiter() {
        waiter.close();
        waiter = store.connect();
    }

    private Grant hold(String name) throws InterruptedException {
        return hold(name, LONG);
    }

    private Grant hold(String name, Duration lease) throws InterruptedException {
        return holder.acquire(ScriptsTest.claim(name, lease), Duration.ZERO)
                .grant()
                .orElseThrow();
    }

    /** As the engine does it: a backend that cannot be told of a release may come back early. */
    private Future<Attempt> wait(String name, Duration patience) {
        return wait(() -> ScriptsTest.claim(name), patience);
    }

    private Future<Attempt> wait(Supplier<Claim> claims, Duration patience) {
        return threads.submit(() -> {
            long end = System.nanoTime() + patience.toNanos();
            while (true) {
                long left = end - System.nanoTime();
                Attempt attempt = waiter.acquire(claims.get(), Duration.ofNanos(Math.max(0, left)));
                if (attempt.grant().isPresent() || left <= 0 || end - System.nanoTime() <= 0) {
                    return attempt;
                }
                TimeUnit.NANOSECONDS.sleep(attempt.pause().toNanos());
            }
        });
    }

    private long subscribers() {
        return count("TYPE", "PUBSUB");
    }

    private long count(String... more) {
        List<String> words = new ArrayList<>(List.of("CLIENT", "LIST"));
        words.addAll(List.of(more));
        return ((String) store.server.ask(words.toArray(String[]::new)))
                .lines()
                .filter(line -> !line.isBlank())
                .count();
    }

    private List<?> channels() {
        return (List<?>) store.server.ask("PUBSUB", "CHANNELS", "*:free");
    }

    private long tries() {
        Map<String, Long> calls = store.server.calls();
        return calls.getOrDefault("evalsha", 0L) + calls.getOrDefault("eval", 0L);
    }

    private static Grant granted(Future<Attempt> wait) throws Exception {
        return wait.get(20, TimeUnit.SECONDS).grant().orElseThrow();
    }

    @Test
    void aReleaseWakes() throws Exception {
        Grant held = hold("a");
        Future<Attempt> wait = wait("a", LONG);
        await().until(() -> line("a").size() == 1);
        holder.release(held.claim());
        assertThat(granted(wait).token()).isGreaterThan(held.token());
    }

    @Test
    void whoDoesNotWaitSubscribesToNothing() throws Exception {
        Grant held = hold("a");
        for (int i = 0; i < 10; i++) {
            assertThat(waiter.acquire(ScriptsTest.claim("a"), Duration.ZERO).grant())
                    .isEmpty();
            Grant free = waiter.acquire(ScriptsTest.claim("free"), LONG).grant().orElseThrow();
            waiter.release(free.claim());
        }
        assertThat(store.server.calls()).doesNotContainKey("subscribe");
        assertThat(held).isNotNull();
    }

    @Test
    @RealTime
    void waitersShareASubscriptionAndPollSeldom() throws Exception {
        usePollingWaiter();
        store.server.ask("CONFIG", "RESETSTAT");
        List<Grant> held = new ArrayList<>();
        List<Future<Attempt>> waits = new ArrayList<>();
        for (int i = 0; i < 200; i++) {
            held.add(hold("n-" + i));
        }
        long start = System.nanoTime();
        for (int i = 0; i < 200; i++) {
            waits.add(wait("n-" + i, LONG));
        }
        await().atMost(Duration.ofSeconds(20)).until(() -> channels().size() == 200);
        // Each has asked again since.
        await().atMost(Duration.ofSeconds(20)).until(() -> tries() >= 200 + 200 + 200);
        assertThat(subscribers()).isEqualTo(1);
        await().during(Duration.ofMillis(1500))
                .until(() -> tries() <= 600 + 200 * ((System.nanoTime() - start) / 2_500_000_000L));
        for (Grant each : held) {
            holder.release(each.claim());
        }
        for (Future<Attempt> each : waits) {
            granted(each);
        }
    }

    /** Until hints come: on a busy machine a short time may be over before. */
    private void waitInVain(String name) throws InterruptedException {
        do {
            assertThat(waiter.acquire(ScriptsTest.claim(name), Duration.ofMillis(300))
                            .grant())
                    .isEmpty();
        } while (channels().size() != 1);
    }

    @Test
    @RealTime
    void theConnectionIsGivenUpWhenNobodyWaits() throws Exception {
        Grant held = hold("a");
        waitInVain("a");
        assertThat(subscribers()).isEqualTo(1);
        await().atMost(Duration.ofSeconds(30)).until(() -> channels().isEmpty() && subscribers() == 0);
        // And comes back.
        Future<Attempt> wait = wait("a", LONG);
        await().until(() -> channels().size() == 1);
        holder.release(held.claim());
        granted(wait);
    }

    @Test
    void aKeptSubscriptionSavesTheSecondQuestion() throws Exception {
        Grant held = hold("a");
        waitInVain("a");
        store.server.ask("CONFIG", "RESETSTAT");
        Future<Attempt> wait = wait("a", LONG);
        await().until(() -> tries() == 1);
        holder.release(held.claim());
        granted(wait);
        assertThat(store.server.calls()).doesNotContainKeys("subscribe", "unsubscribe");
        // The waiter's question, and the release.
        assertThat(tries()).isEqualTo(2);
    }

    /** Between the question and the subscription somebody released: nobody is told, and nobody needs to be. */
    @Test
    void aReleaseBeforeTheSubscriptionIsNotMissed() throws Exception {
        Grant held = hold("a");
        long before = tries();
        store.network.delayReplies(Duration.ofMillis(300));
        Future<Attempt> wait = wait("a", LONG);
        await().until(() -> tries() > before);
        holder.release(held.claim());
        granted(wait);
    }

    /** The acknowledgement of the subscription is late, and the release comes before it. */
    @Test
    void aReleaseBehindASlowAcknowledgementIsNotMissed() throws Exception {
        Grant held = hold("a");
        store.network.delayReplies(Duration.ofMillis(300));
        Future<Attempt> wait = wait("a", LONG);
        await().until(() -> channels().size() == 1);
        holder.release(held.claim());
        granted(wait);
    }

    @Test
    void aBrokenConnectionWakesAndComesBack() throws Exception {
        Grant held = hold("a");
        Future<Attempt> wait = wait("a", LONG);
        await().until(() -> channels().size() == 1);
        // The release falls into the gap.
        store.network.refuse(true);
        store.network.cut();
        holder.release(held.claim());
        store.network.refuse(false);
        try {
            granted(wait);
        } catch (ExecutionException e) {
            // Its question ran into the gap: told as what it is.
            assertThat(e.getCause()).isInstanceOf(LockStoreException.class);
        }
        Grant other = hold("b");
        Future<Attempt> again = wait("b", LONG);
        await().until(() ->
                channels().contains(StoredLayout.of(StoredLayout.PREFIX, "b").channel()));
        holder.release(other.claim());
        granted(again);
    }

    /** The server ends the subscriber's connection alone, at the very moment of the release. */
    @Test
    void aKilledSubscriberLosesNothing() throws Exception {
        for (int i = 0; i < 10; i++) {
            String name = "k-" + i;
            Grant held = hold(name);
            Future<Attempt> wait = wait(name, LONG);
            await().until(() -> channels()
                    .contains(StoredLayout.of(StoredLayout.PREFIX, name).channel()));
            store.server.ask("CLIENT", "KILL", "TYPE", "pubsub");
            holder.release(held.claim());
            granted(wait);
        }
    }

    /** The key is deleted, or the message of its release is lost. */
    @Test
    @RealTime
    void aMissingNotificationCostsSecondsNotALease() throws Exception {
        usePollingWaiter();
        hold("deleted", Duration.ofMinutes(5));
        Grant released = hold("released", Duration.ofMinutes(5));
        List<Future<Attempt>> waits = List.of(wait("deleted", LONG), wait("released", LONG));
        await().until(() -> line("deleted").size() == 1 && line("released").size() == 1);
        store.evict("deleted");
        store.server.ask("ACL", "SETUSER", "default", "-publish");
        assertThat(holder.release(released.claim())).isTrue();
        for (Future<Attempt> each : waits) {
            granted(each);
        }
    }

    /** Most of them find the queue full. */
    @Test
    @Slow("request counts of 200 clients")
    void aCrowdSendsAtMostOneRequestPerClientAndSecond() throws Exception {
        Grant held = hold("a", Duration.ofMinutes(5));
        List<RedisBackend> clients = new ArrayList<>();
        List<Future<Boolean>> waits = new ArrayList<>();
        try {
            for (int i = 0; i < 200; i++) {
                RedisBackend client = RedisStore.connect(store.server.port(), Duration.ofSeconds(20), Map.of());
                clients.add(client);
                waits.add(threads.submit(() -> {
                    Claim claim = ScriptsTest.claim("a");
                    return client.acquire(claim, Duration.ofMinutes(5)).grant().isPresent() && client.release(claim);
                }));
            }
            await().atMost(LONG).until(() -> subscribers() == 200);
            store.server.ask("CONFIG", "RESETSTAT");
            long start = System.nanoTime();
            await().atMost(LONG).pollInterval(Duration.ofMillis(500)).until(() -> tries() >= 800);
            Map<String, Long> calls = store.server.calls();
            double seconds = (System.nanoTime() - start) / 1e9;
            long requests = calls.get("evalsha") + calls.getOrDefault("ping", 0L) + calls.getOrDefault("subscribe", 0L);
            System.out.printf("200 waiting clients sent %.0f requests a second%n", requests / seconds);
            assertThat(requests / seconds).isLessThanOrEqualTo(200);
            assertThat(holder.release(held.claim())).isTrue();
            for (Future<Boolean> each : waits) {
                assertThat(each.get(2, TimeUnit.MINUTES)).isTrue();
            }
        } finally {
            clients.forEach(RedisBackend::close);
        }
    }

    /** A holder that renews is asked for once a lease, no more. */
    @Test
    @Slow("request counts over several leases")
    void atMostOnePollForEachRestOfALease() throws Exception {
        usePollingWaiter();
        Grant held = hold("a", Duration.ofSeconds(1));
        Future<Attempt> wait = wait("a", LONG);
        await().until(() -> channels().size() == 1);
        store.server.ask("CONFIG", "RESETSTAT");
        int renewals = 0;
        long start = System.nanoTime();
        while (System.nanoTime() - start < TimeUnit.SECONDS.toNanos(4)) {
            assertThat(holder.renew(List.of(held)).live()).hasSize(1);
            renewals++;
            TimeUnit.MILLISECONDS.sleep(200);
        }
        long lasted = System.nanoTime() - start;
        // A question finds what is left after the last renewal, which is at least half of the lease on a slow machine.
        assertThat(tries() - renewals).isBetween(1L, 2 + lasted / TimeUnit.MILLISECONDS.toNanos(400));
        holder.release(held.claim());
        granted(wait);
    }

    @Test
    void anEndedLeaseWakes() throws Exception {
        Grant held = hold("a", Duration.ofMillis(700));
        assertThat(granted(wait("a", LONG)).token()).isGreaterThan(held.token());
    }

    @Test
    void patienceEnds() throws Exception {
        hold("a");
        long start = System.nanoTime();
        Attempt attempt = wait("a", Duration.ofMillis(300)).get(20, TimeUnit.SECONDS);
        assertThat(attempt.grant()).isEmpty();
        assertThat(attempt.rest().orElseThrow()).isGreaterThan(Duration.ofSeconds(30));
        assertThat(System.nanoTime() - start).isGreaterThan(TimeUnit.MILLISECONDS.toNanos(300));
    }

    @Test
    void anInterruptEndsTheWait() throws Exception {
        hold("a");
        CompletableFuture<Boolean> flag = new CompletableFuture<>();
        CompletableFuture<Throwable> thrown = new CompletableFuture<>();
        Thread thread = new Thread(() -> {
            try {
                waiter.acquire(ScriptsTest.claim("a"), LONG);
            } catch (Throwable e) {
                flag.complete(Thread.currentThread().isInterrupted());
                thrown.complete(e);
            }
        });
        thread.start();
        await().until(() -> channels().size() == 1);
        thread.interrupt();
        assertThat(thrown.get(10, TimeUnit.SECONDS)).isInstanceOf(InterruptedException.class);
        assertThat(flag.get()).isFalse();
    }

    @Test
    void closeEndsWaits() throws Exception {
        hold("a");
        Future<Attempt> wait = wait("a", LONG);
        await().until(() -> channels().size() == 1);
        await().until(() -> line("a").size() == 1);
        waiter.close();
        assertThat(line("a")).isEmpty();
        assertThatThrownBy(() -> wait.get(10, TimeUnit.SECONDS)).hasRootCauseInstanceOf(LockStoreException.class);
        await().until(() -> subscribers() == 0);
        assertThatThrownBy(() -> waiter.acquire(ScriptsTest.claim("a"), LONG))
                .isInstanceOf(LockStoreException.class)
                .hasMessageContaining("closed");
        await().until(() -> Thread.getAllStackTraces().keySet().stream()
                .noneMatch(t -> t.getName().startsWith("mortise-redis-subscribe")));
    }

    /** A black hole between the subscriber and the server is noticed, although nothing is ever sent to it. */
    @Test
    @Slow("wake-up latency")
    void aSilentConnectionIsNoticed() throws Exception {
        useShortCallTimeout();
        Grant held = hold("a", Duration.ofMinutes(5));
        Future<Attempt> wait = wait("a", Duration.ofMinutes(5));
        await().until(() -> line("a").size() == 1);
        // Requests go on: by the end of the connection the server is to learn that it was given up.
        store.network.replies(TcpProxy.Mode.DROP);
        holder.release(held.claim());
        // After a while it is asked for a sign of life, and given up when there is none.
        await().atMost(Duration.ofSeconds(40)).until(() -> subscribers() == 0);
        store.network.heal();
        try {
            granted(wait);
        } catch (ExecutionException e) {
            // Woken, it asked, and had no answer.
            assertThat(e.getCause()).isInstanceOf(LockStoreException.class);
        }
    }

    /** A user without the right to subscribe waits all the same: the engine asks again and again. */
    @Test
    @RealTime
    void whoMayNotSubscribeIsToldToComeBack() throws Exception {
        store.server.ask("ACL", "SETUSER", "poor", "on", ">secret", "~mortise:*", "+@all", "resetchannels");
        try (RedisBackend poor = RedisStore.connect(
                store.server.port(), RedisStore.CALL_TIMEOUT, Map.of("user", "poor", "password", "secret"))) {
            Grant held =
                    poor.acquire(ScriptsTest.claim("a"), Duration.ZERO).grant().orElseThrow();
            // The patience outlasts the lease, so a call that waited would return a grant.
            Attempt attempt = poor.acquire(ScriptsTest.claim("a"), LONG);
            assertThat(attempt.grant()).isEmpty();
            assertThat(attempt.pause()).isLessThan(Duration.ofSeconds(1));
            // Nor may he publish; it is released all the same.
            assertThat(poor.release(held.claim())).isTrue();
            Claim next = ScriptsTest.claim("a");
            assertThat(poor.acquire(next, LONG).grant()).isPresent();
        }
    }

    private static String key(String name) {
        return StoredLayout.of(StoredLayout.PREFIX, name).lock();
    }

    /** Who stands in line for it: {@code owner client:question:lease:since}. */
    private List<String> line(String name) {
        return String.valueOf(store.server.ask("GET", key(name)))
                .lines()
                .skip(1)
                .toList();
    }

    /** Changes what is stored of the lock. */
    private void change(String name, UnaryOperator<String> change) {
        String value = String.valueOf(store.server.ask("GET", key(name)));
        store.server.ask("SET", key(name), change.apply(value), "KEEPTTL");
    }

    private Map<String, Long> commandsOf(Callable<Boolean> work) throws Exception {
        store.server.ask("CONFIG", "RESETSTAT");
        assertThat(work.call()).isTrue();
        return ScriptsTest.commands(store.server);
    }

    /** A release gives the lock to the first in line, who needs no request of his own. */
    @Test
    void aReleaseGivesTheLockToTheNext() throws Exception {
        Grant held = hold("a");
        waitInVain("a");
        long asked = System.nanoTime();
        Future<Attempt> wait = wait("a", LONG);
        await().pollInterval(Duration.ofMillis(1)).until(() -> line("a").size() == 1);
        assertThat(commandsOf(() -> holder.release(held.claim())))
                .isEqualTo(Map.of("evalsha", 1L, "get", 1L, "time", 1L, "pubsub|numsub", 1L, "set", 2L, "publish", 1L));
        Grant next = granted(wait);
        assertThat(tries()).isEqualTo(1);
        assertThat(next.token()).isGreaterThan(held.token());
        assertThat(next.since()).isBetween(asked, System.nanoTime());
        assertThat(store.server.ask("GET", key("a"))).isEqualTo("1:30000:" + next.token() + ":" + next.owner());
        assertThat(store.server.ask(
                        "GET", StoredLayout.of(StoredLayout.PREFIX, "a").fence()))
                .isEqualTo("1:" + next.token());
        assertThat((Long) store.server.ask("PTTL", key("a"))).isBetween(25_000L, 30_001L);
        assertThat(waiter.renew(List.of(next)).live()).hasSize(1);
        assertThat(commandsOf(() -> waiter.release(next.claim())))
                .isEqualTo(Map.of("evalsha", 1L, "get", 1L, "del", 1L));
    }

    /** Those who wait stand behind the owner in the lock's value, and get it in this order. */
    @Test
    void whoWaitsStandsInLine() throws Exception {
        Grant held = hold("a");
        List<RedisBackend> clients = new ArrayList<>();
        List<Future<Long>> waits = new ArrayList<>();
        try {
            for (int i = 1; i <= 3; i++) {
                RedisBackend client = store.connect();
                clients.add(client);
                waits.add(threads.submit(() -> {
                    Claim claim = ScriptsTest.claim("a");
                    Grant grant = client.acquire(claim, LONG).grant().orElseThrow();
                    assertThat(client.release(claim)).isTrue();
                    return grant.token();
                }));
                int now = i;
                await().until(() -> line("a").size() == now);
            }
            assertThat(line("a")).allMatch(each -> each.matches("test~\\S+ [0-9a-f]{8}:\\d+:30000:\\d{16}"));
            // Renewed and handed over as if nobody waited.
            assertThat(holder.renew(List.of(held)).live()).hasSize(1);
            Grant heir = holder.adopt(held, ScriptsTest.claim("a", LONG)).orElseThrow();
            assertThat(line("a")).hasSize(3);
            // As if all had just come.
            String now = now();
            change("a", value -> value.replaceAll(":\\d{16}(?=\n|$)", ":" + now));
            assertThat(holder.release(heir.claim())).isTrue();
            List<Long> tokens = new ArrayList<>(List.of(heir.token()));
            for (Future<Long> wait : waits) {
                tokens.add(wait.get(20, TimeUnit.SECONDS));
            }
            assertThat(tokens).doesNotHaveDuplicates().isSorted();
        } finally {
            clients.forEach(RedisBackend::close);
        }
    }

    private String now() {
        List<?> time = (List<?>) store.server.ask("TIME");
        return time.get(0) + String.format("%06d", Long.parseLong((String) time.get(1)));
    }

    /** Who asked long ago, or by a clock that was set back since, may have been stopped: he is told, and asks. */
    @Test
    void whoAskedLongAgoIsGivenNothing() throws Exception {
        long now = Long.parseLong(now());
        for (long since : List.of(0L, now - 10_000_000, now + 3_600_000_000L)) {
            String name = "s-" + since;
            Grant held = hold(name);
            Future<Attempt> wait = wait(name, LONG);
            await().until(() -> line(name).size() == 1);
            change(name, value -> value.replaceAll("\\d+$", String.valueOf(since)));
            assertThat(commandsOf(() -> holder.release(held.claim()))).containsEntry("del", 1L);
            granted(wait);
            assertThat(tries()).isEqualTo(2);
        }
    }

    /** The first in line has left without a word: nothing is given to him, and the next comes after a moment. */
    @Test
    void whoIsGoneCostsAMoment() throws Exception {
        Grant held = hold("a");
        Future<Attempt> wait = wait("a", LONG);
        await().until(() -> line("a").size() == 1);
        String gone = "\ngone 00000000:1:30000:" + now();
        change("a", value -> value.replaceFirst("\n", gone + "\n"));
        assertThat(holder.release(held.claim())).isTrue();
        assertThat(granted(wait).token()).isGreaterThan(held.token());
    }

    /** Whose lease is shorter than that of the one before, and dies, does not let the others wait for the longer one. */
    @Test
    @Slow("wake-up latency")
    void aShorterLeaseIsToldToTheOthers() throws Exception {
        for (boolean adopted : List.of(false, true)) {
            String name = "b-" + adopted;
            Grant held = hold(name, Duration.ofMinutes(5));
            Claim brief = ScriptsTest.claim(name, Duration.ofSeconds(2));
            Future<Attempt> first = adopted ? null : wait(() -> brief, LONG);
            await().until(() -> adopted || line(name).size() == 1);
            Future<Attempt> second = wait(name, LONG);
            await().until(() -> line(name).size() == (adopted ? 1 : 2));
            if (adopted) {
                assertThat(holder.adopt(held, brief)).isPresent();
            } else {
                String now = now();
                change(name, value -> value.replaceAll(":\\d{16}(?=\n|$)", ":" + now));
                assertThat(holder.release(held.claim())).isTrue();
                granted(first);
            }
            granted(second);
        }
    }

    /** Who finds the line full comes back by himself, long before the lease would end. */
    @Test
    @RealTime
    void aFullLineIsNoEnd() throws Exception {
        usePollingWaiter();
        hold("a");
        change("a", value -> value + "\nsomebody 00000000:1:30000:0".repeat(150));
        Future<Attempt> wait = wait("a", LONG);
        await().until(() -> channels().size() == 1 && tries() >= 5);
        assertThat(line("a")).hasSize(150);
        store.evict("a");
        granted(wait);
    }

    /** Patience ends at the very moment of the release: he has it, or nothing of him is left. */
    @Test
    @RealTime
    void aReleaseAtTheEndOfPatienceIsNotLost() throws Exception {
        hold("keep");
        waitInVain("keep");
        int given = 0;
        for (int i = 0; i < 100; i++) {
            String name = "p-" + i % 2;
            Grant held = hold(name);
            Claim claim = ScriptsTest.claim(name);
            long patience = TimeUnit.MILLISECONDS.toNanos(20);
            long end = System.nanoTime() + patience;
            Future<Attempt> wait = threads.submit(() -> waiter.acquire(claim, Duration.ofNanos(patience)));
            long moment = end + (i - 50) * 20_000L;
            while (System.nanoTime() - moment < 0) {
                Thread.onSpinWait();
            }
            assertThat(holder.release(held.claim())).isTrue();
            if (wait.get(20, TimeUnit.SECONDS).grant().isPresent()) {
                given++;
                assertThat(waiter.release(claim)).isTrue();
            }
            assertThat(store.server.ask("GET", key(name))).isNull();
        }
        assertThat(given).isBetween(1, 100);
    }

    /** The message is lost: he learns from his next question what he has, with the same token. */
    @Test
    void whoDoesNotHearThatHeWasGivenItFindsOut() throws Exception {
        Grant held = hold("a");
        Future<Attempt> wait = wait("a", LONG);
        await().until(() -> line("a").size() == 1);
        String now = now();
        change("a", value -> value.replaceAll("\\d+$", now));
        store.network.replies(TcpProxy.Mode.DROP);
        assertThat(holder.release(held.claim())).isTrue();
        String value = String.valueOf(store.server.ask("GET", key("a")));
        assertThat(value).contains("test~").isNotEqualTo("null");
        store.network.heal();
        store.server.ask("CLIENT", "KILL", "TYPE", "pubsub");
        Grant given = granted(wait);
        assertThat(value).isEqualTo("1:30000:" + given.token() + ":" + given.owner());
    }

    /** What was said to an earlier question, or by who knows whom, gives him nothing. */
    @Test
    void anotherQuestionsAnswerIsNoGrant() throws Exception {
        Grant held = hold("a");
        Future<Attempt> wait = wait("a", LONG);
        await().until(() -> line("a").size() == 1);
        Matcher words =
                Pattern.compile("(\\S+) (\\w+):(\\d+):.*").matcher(line("a").get(0));
        assertThat(words.matches()).isTrue();
        long question = Long.parseLong(words.group(3));
        for (String message : List.of(
                "",
                "x",
                (question - 1) + " 17 " + words.group(1),
                question + " 17 " + words.group(1) + "x",
                question + " 99999999999999999999 " + words.group(1))) {
            assertThat(store.server.ask("PUBLISH", "mortise:to:" + words.group(2), message))
                    .isEqualTo(1L);
        }
        holder.release(held.claim());
        assertThat(granted(wait).token()).isGreaterThan(held.token());
    }

    /** Who asked before this client was told of releases, and joined after, has heard of none in between: he asks again. */
    @Test
    void whoJoinsASubscriptionThatCameMeanwhileAsksAgain() throws Exception {
        for (int i = 0; i < 30; i++) {
            String name = "j-" + i;
            Grant held = hold(name);
            List<Future<Boolean>> waits = new ArrayList<>();
            for (int j = 0; j < 4; j++) {
                waits.add(threads.submit(
                        () -> waiter.release(granted(wait(name, LONG)).claim())));
            }
            await(name).until(() -> line(name).size() == waits.size());
            holder.release(held.claim());
            for (Future<Boolean> each : waits) {
                assertThat(each.get(20, TimeUnit.SECONDS)).isTrue();
            }
        }
    }

    /** Released by another way while he stands in line: he is given nothing, and cannot come into it again. */
    @Test
    void whoIsReleasedStandsNoMoreInLine() throws Exception {
        Grant held = hold("a");
        Claim claim = ScriptsTest.claim("a");
        Future<Attempt> wait = wait(() -> claim, LONG);
        Future<Attempt> other = wait("a", LONG);
        await().until(() -> line("a").size() == 2);
        assertThat(holder.release(claim)).isFalse();
        assertThat(line("a")).hasSize(1).noneMatch(each -> each.startsWith(claim.owner()));
        store.server.ask("PUBLISH", StoredLayout.of(StoredLayout.PREFIX, "a").channel(), "");
        assertThatThrownBy(() -> wait.get(20, TimeUnit.SECONDS)).hasMessageContaining("already released");
        assertThat(line("a")).hasSize(1);
        assertThat(holder.release(held.claim())).isTrue();
        granted(other);
    }

    /** A question that would have put him in line arrives after his release. */
    @Test
    @RealTime
    void aLateQuestionStandsInNoLine() throws Exception {
        useShortCallTimeout();
        Grant held = hold("a");
        waitInVain("a");
        Claim claim = ScriptsTest.claim("a");
        store.network.requests(TcpProxy.Mode.HOLD);
        assertThatThrownBy(() -> waiter.acquire(claim, LONG)).isInstanceOf(LockStoreException.class);
        assertThat(holder.release(claim)).isFalse();
        long before = tries();
        store.network.heal();
        await().until(() -> tries() > before);
        assertThat(line("a")).isEmpty();
        assertThat(holder.renew(List.of(held)).live()).hasSize(1);
    }

    /** He was given the lock while another question of his is on its way: that takes nothing after his release. */
    @Test
    @RealTime
    void aLateQuestionOfWhoWasGivenItTakesNothing() throws Exception {
        useShortCallTimeout();
        Grant held = hold("a");
        Claim claim = ScriptsTest.claim("a");
        Future<Attempt> wait = wait(() -> claim, LONG);
        await().until(() -> line("a").size() == 1);
        store.network.requests(TcpProxy.Mode.DROP);
        store.server.ask("PUBLISH", StoredLayout.of(StoredLayout.PREFIX, "a").channel(), "");
        assertThatThrownBy(() -> wait.get(20, TimeUnit.SECONDS))
                .hasCauseInstanceOf(LockStoreException.class)
                .satisfies(e -> assertThat(((LockStoreException) e.getCause()).mayHaveTakenEffect())
                        .isTrue());
        String now = now();
        change("a", value -> value.replaceAll("\\d+$", now));
        assertThat(holder.release(held.claim())).isTrue();
        assertThat(String.valueOf(store.server.ask("GET", key("a")))).endsWith(claim.owner());
        store.network.heal();
        assertThat(waiter.release(claim)).isTrue();
        // As the question would, if it arrived now.
        assertThatThrownBy(() -> holder.acquire(claim, Duration.ZERO)).hasMessageContaining("already released");
        assertThat(store.server.ask("GET", key("a"))).isNull();
    }

    /** A server without memory for a new token lets go all the same. */
    @Test
    void aFullServerLetsGo() throws Exception {
        Grant held = hold("a");
        Future<Attempt> wait = wait("a", LONG);
        await().until(() -> line("a").size() == 1);
        String now = now();
        change("a", value -> value.replaceAll("\\d+$", now));
        store.server.ask("CONFIG", "SET", "maxmemory", "1");
        assertThat(holder.release(held.claim())).isTrue();
        assertThat(store.server.ask("GET", key("a"))).isNull();
        store.server.ask("CONFIG", "SET", "maxmemory", "0");
        try {
            granted(wait);
        } catch (ExecutionException e) {
            assertThat(e).hasMessageContaining("maxmemory");
        }
    }

    /** An interrupt before, while and after he is given the lock: he has it, or nothing stays, even if nobody releases. */
    @Test
    void anInterruptOfWhoIsGivenItLeavesNothing() throws Exception {
        for (int i = 0; i < 60; i++) {
            String name = "i-" + i;
            Grant held = hold(name);
            Claim claim = ScriptsTest.claim(name);
            CompletableFuture<Attempt> called = new CompletableFuture<>();
            Thread thread = new Thread(() -> {
                try {
                    called.complete(waiter.acquire(claim, LONG));
                } catch (Throwable e) {
                    called.completeExceptionally(e);
                }
            });
            thread.start();
            await().pollInterval(Duration.ofMillis(1)).until(() -> line(name).size() == 1);
            Future<Boolean> release = threads.submit(() -> holder.release(held.claim()));
            long moment = System.nanoTime() + i * 20_000L;
            while (System.nanoTime() - moment < 0) {
                Thread.onSpinWait();
            }
            thread.interrupt();
            assertThat(release.get(20, TimeUnit.SECONDS)).isTrue();
            try {
                assertThat(called.get(20, TimeUnit.SECONDS).grant()).isPresent();
                assertThat(waiter.release(claim)).isTrue();
            } catch (ExecutionException e) {
                assertThat(e).hasCauseInstanceOf(InterruptedException.class);
            }
            Grant next = hold(name);
            assertThat(next.token()).isGreaterThan(held.token());
            assertThat(holder.release(next.claim())).isTrue();
        }
        for (int i = 0; i < 60; i++) {
            assertThat(store.server.ask(
                            "GET",
                            StoredLayout.of(StoredLayout.PREFIX, "i-" + i).lock()))
                    .isNull();
        }
    }

    /** Who releases would otherwise be the first to ask, each time that the lock is given to nobody. */
    @Test
    void whoReleasesLetsOthersFirst() throws Exception {
        usePollingWaiter();
        Grant held = hold("a");
        assertThat(holder.release(held.claim())).isTrue();
        assertThat(holder.letsOthersFirst("a")).isFalse();
        held = hold("a");
        Future<Attempt> wait = wait("a", LONG);
        await().until(() -> line("a").size() == 1);
        change("a", value -> value.replaceAll("\\d+$", "0"));
        assertThat(holder.release(held.claim())).isTrue();
        assertThat(holder.letsOthersFirst("a")).isTrue();
        Grant next = granted(wait);
        assertThat(waiter.release(next.claim())).isTrue();
        assertThat(waiter.letsOthersFirst("a")).isFalse();
        // Once; and then all is as it was.
        Grant again = holder.acquire(ScriptsTest.claim("a"), LONG).grant().orElseThrow();
        assertThat(holder.letsOthersFirst("a")).isFalse();
        assertThat(holder.release(again.claim())).isTrue();
    }

    @Test
    void manyWaitersOfOneNameGetItOneAfterTheOther() throws Exception {
        usePollingWaiter();
        Grant held = hold("a");
        List<Future<Long>> waits = new ArrayList<>();
        for (int i = 0; i < 50; i++) {
            waits.add(threads.submit(() -> {
                Grant grant = wait("a", LONG).get().grant().orElseThrow();
                assertThat(waiter.release(grant.claim())).isTrue();
                return grant.token();
            }));
        }
        await().until(() -> channels().size() == 1);
        holder.release(held.claim());
        List<Long> tokens = new ArrayList<>();
        for (Future<Long> each : waits) {
            tokens.add(each.get(30, TimeUnit.SECONDS));
        }
        assertThat(tokens).doesNotHaveDuplicates();
        assertThat(subscribers()).isLessThanOrEqualTo(1);
    }

    // ---- Passing on -----------------------------------------------------------------------------------------------

    private Attempt passOn(RedisBackend backend, Claim from, Claim to, boolean live) {
        List<Attempt> passed = new ArrayList<>();
        assertThat(backend.release(from, to, passed::add)).isEqualTo(live);
        return passed.isEmpty() ? null : passed.get(0);
    }

    /** Those of one client who wait get it from one another: a packet for each, and nobody subscribes to anything. */
    private static long tokenOf(Optional<Lease> lease) {
        try (Lease each = lease.orElseThrow()) {
            return each.token();
        }
    }

    /** Four leases to a claim, if the machine is fast enough; the exact numbers are those of lock-api's TurnsTest. */
    @Test
    void threadsOfAClientTakeTurns() throws Exception {
        try (LockClient client = LockClient.connect("redis://127.0.0.1:" + store.server.port())) {
            Lease first = client.lock("a").acquire();
            List<Future<Long>> waits = new ArrayList<>();
            for (int i = 0; i < 20; i++) {
                waits.add(client.lock("a").tryAcquireAsync(LONG).thenApply(WaitingTest::tokenOf));
            }
            long scripts = tries();
            first.close();
            List<Long> tokens = new ArrayList<>(List.of(first.token()));
            for (Future<Long> wait : waits) {
                tokens.add(wait.get(60, TimeUnit.SECONDS));
            }
            assertThat(tokens).isSorted().doesNotHaveDuplicates();
            await().until(() -> tries() - scripts >= 5 + 6);
            assertThat(tries() - scripts).isLessThanOrEqualTo(20 + 21);
            assertThat(store.server.ask("EXISTS", "mortise:{a}:lock")).isEqualTo(0L);
        }
    }

    @Test
    void aReleaseAsksForTheNextOfItsClient() throws Exception {
        try (LockClient client = LockClient.connect("redis://127.0.0.1:" + store.server.port())) {
            Lease first = client.lock("a").acquire();
            List<Future<Long>> waits = new ArrayList<>();
            for (int i = 0; i < 20; i++) {
                // Of unequal length, so that none can have a turn with the claim of the one before.
                Duration lease = Duration.ofSeconds(30 + i % 2);
                waits.add(
                        client.lock("a").withLease(lease).tryAcquireAsync(LONG).thenApply(WaitingTest::tokenOf));
            }
            long scripts = tries();
            long packets = Long.parseLong(store.server.info("stats").get("total_reads_processed"));
            first.close();
            List<Long> tokens = new ArrayList<>(List.of(first.token()));
            for (Future<Long> wait : waits) {
                tokens.add(wait.get(60, TimeUnit.SECONDS));
            }
            assertThat(tokens).isSorted().doesNotHaveDuplicates();
            assertThat(tries() - scripts).isEqualTo(20 + 21);
            // 21, and some for the looks themselves and for connections that had been idle; two for each would be 41.
            assertThat(Long.parseLong(store.server.info("stats").get("total_reads_processed")) - packets)
                    .isLessThan(32);
            assertThat(subscribers()).isZero();
        }
    }

    @Test
    void whatIsPassedOnIsAGrantLikeAnyOther() throws Exception {
        Grant held = hold("a");
        Claim next = ScriptsTest.claim("a");
        long before = System.nanoTime();
        Grant passed = passOn(holder, held.claim(), next, true).grant().orElseThrow();
        assertThat(passed.claim()).isEqualTo(next);
        assertThat(passed.token()).isGreaterThan(held.token());
        assertThat(passed.since()).isGreaterThanOrEqualTo(before).isLessThan(System.nanoTime());
        assertThat(holder.renew(List.of(passed)).live()).hasSize(1);
        assertThat(waiter.acquire(ScriptsTest.claim("a"), Duration.ZERO).grant())
                .isEmpty();
        assertThat(holder.release(passed.claim())).isTrue();
    }

    /** A release that ends nothing passes nothing on that is somebody else's. */
    @Test
    void nothingIsPassedOnOfWhatIsLost() throws Exception {
        Grant held = hold("a");
        store.evict("a");
        Grant other =
                waiter.acquire(ScriptsTest.claim("a"), Duration.ZERO).grant().orElseThrow();
        Attempt attempt = passOn(holder, held.claim(), ScriptsTest.claim("a"), false);
        assertThat(attempt.grant()).isEmpty();
        assertThat(attempt.rest()).isPresent();
        assertThat(waiter.renew(List.of(other)).live()).hasSize(1);
    }

    /** An owner who was released before gets nothing, also not in this way. */
    @Test
    void nothingIsPassedOnToTheReleased() throws Exception {
        Grant held = hold("a");
        Claim gone = ScriptsTest.claim("a");
        assertThat(holder.release(gone)).isFalse();
        assertThat(passOn(holder, held.claim(), gone, true)).isNull();
        assertThat(waiter.acquire(ScriptsTest.claim("a"), Duration.ZERO).grant())
                .isPresent();
    }

    /** A server without the scripts has run neither: the release is sent again, and whoever waits asks himself. */
    @Test
    void aServerWithoutScriptsIsNoHindrance() throws Exception {
        Grant held = hold("a");
        store.server.ask("SCRIPT", "FLUSH");
        assertThat(passOn(holder, held.claim(), ScriptsTest.claim("a"), true)).isNull();
        assertThat(waiter.acquire(ScriptsTest.claim("a"), Duration.ZERO).grant())
                .isPresent();
    }

    /** The lock could else go round in one client for ever, while others wait for it. */
    @Test
    void othersWhoWaitComeFirst() throws Exception {
        for (String since : List.of("0", "now")) {
            String name = "o-" + since;
            Grant held = hold(name);
            Future<Attempt> wait = wait(name, LONG);
            await().until(() -> line(name).size() == 1);
            String stamp = since.equals("now") ? now() : since;
            change(name, value -> value.replaceAll("\\d+$", stamp));
            // Nobody has been told yet that others wait.
            Attempt passed = passOn(holder, held.claim(), ScriptsTest.claim(name), true);
            if (since.equals("now")) {
                assertThat(passed).isNull();
            } else {
                held = passed.grant().orElseThrow();
                await().until(() -> line(name).size() == 1);
                assertThat(passOn(holder, held.claim(), ScriptsTest.claim(name), true))
                        .isNull();
            }
            Grant others = granted(wait);
            assertThat(others.token()).isGreaterThan(held.token());
            // Who got it knows of nobody.
            assertThat(passOn(waiter, others.claim(), ScriptsTest.claim(name), true))
                    .isNotNull();
        }
    }

    /** Whoever releases was interrupted, not whoever gets it: both are done, and the interrupt stays. */
    @Test
    void anInterruptStopsNeither() throws Exception {
        Grant held = hold("a");
        Claim next = ScriptsTest.claim("a");
        Thread.currentThread().interrupt();
        Attempt attempt;
        try {
            attempt = passOn(holder, held.claim(), next, true);
        } finally {
            assertThat(Thread.interrupted()).isTrue();
        }
        assertThat(attempt.grant()).isPresent();
        assertThat(holder.release(next)).isTrue();
        assertThat(waiter.acquire(ScriptsTest.claim("a"), Duration.ZERO).grant())
                .isPresent();
    }

    /** Nothing is known of either: both are released again, and nothing stays. */
    @Test
    @RealTime
    void aLostAnswerIsOfBoth() throws Exception {
        useShortCallTimeout();
        Grant held =
                waiter.acquire(ScriptsTest.claim("a"), Duration.ZERO).grant().orElseThrow();
        Claim next = ScriptsTest.claim("a");
        List<Attempt> passed = new ArrayList<>();
        store.network.replies(TcpProxy.Mode.DROP);
        assertThatThrownBy(() -> waiter.release(held.claim(), next, passed::add))
                .isInstanceOfSatisfying(
                        LockStoreException.class,
                        e -> assertThat(e.mayHaveTakenEffect()).isTrue());
        store.network.heal();
        assertThat(passed).isEmpty();
        assertThat(waiter.release(held.claim())).isFalse();
        assertThat(waiter.release(next)).isTrue();
        assertThat(waiter.acquire(ScriptsTest.claim("a"), Duration.ZERO).grant())
                .isPresent();
    }
}
