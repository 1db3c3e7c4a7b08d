package dev.mortise.lock.etcd;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.internal.Deadline;
import dev.mortise.lock.internal.StoreFailure;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.Renewal;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** Which proofs of life count, and which leases may be ended: over a store whose answers the test gives. */
class ProofTest {
    private static final Duration LEASE = Duration.ofSeconds(30);

    private final AtomicLong clock = new AtomicLong(TimeUnit.DAYS.toNanos(1));
    private final Scripted wire = new Scripted();
    private final EtcdBackend backend =
            new EtcdBackend(wire, "mortise", BackendContext.of(clock::get, Duration.ofSeconds(3)));

    @AfterEach
    void close() {
        backend.close();
    }

    private void pass(int seconds) {
        clock.addAndGet(TimeUnit.SECONDS.toNanos(seconds));
    }

    private static Claim claim(String owner) {
        return Claim.of("name", owner, LEASE);
    }

    private Grant grant(String owner) throws InterruptedException {
        return backend.acquire(claim(owner), Duration.ZERO).grant().orElseThrow();
    }

    @Test
    void aProofCountsInTheTermOfALaterAnswer() throws Exception {
        Grant before = grant("a");
        pass(10);
        Grant after = backend.renew(List.of(before)).live().get(0);
        assertThat(after.since() - before.since()).isEqualTo(TimeUnit.SECONDS.toNanos(10));
    }

    /** A leader that was stopped answers once more, in its own term; the one after it has never heard of that. */
    @Test
    void aProofOfAFormerLeaderDoesNotCount() throws Exception {
        Grant before = grant("a");
        wire.term = 2;
        wire.beatTerms.addAll(List.of(1L, 1L));
        assertThatThrownBy(() -> backend.renew(List.of(before)))
                .isInstanceOf(LockStoreException.class)
                .hasMessageContaining("no answer");
        assertThat(wire.beats).isEqualTo(2);
    }

    /** And is asked for once more in the same call, because the new one may well answer. */
    @Test
    void anotherProofIsAskedForWhenTheLeaderHasChanged() throws Exception {
        Grant before = grant("a");
        wire.term = 2;
        wire.beatTerms.add(1L);
        pass(5);
        wire.onFind = () -> pass(3);
        Grant after = backend.renew(List.of(before)).live().get(0);
        assertThat(after.since() - before.since()).isEqualTo(TimeUnit.SECONDS.toNanos(8));
        assertThat(wire.beats).isEqualTo(2);
    }

    /** Zero seconds and the key still there: a leader that is new, or a key that goes in a moment. Not known. */
    @Test
    void noLeaseButItsKeyIsUnknown() throws Exception {
        Grant kept = grant("a");
        wire.seconds.put(wire.leaseOf("a"), 0L);
        assertThatThrownBy(() -> backend.renew(List.of(kept))).isInstanceOf(LockStoreException.class);
        wire.remove("a");
        Renewal renewal = backend.renew(List.of(kept));
        assertThat(renewal.ended()).containsExactly(kept);
    }

    /** What keeps an idle lease alive may have been such a leader as well: the grant counts from before. */
    @Test
    void aPooledLeaseCountsFromItsLastProofInTheTermOfTheGrant() throws Exception {
        Grant first = grant("a");
        backend.release(first.claim());
        pass(10);
        wire.beatTerms.add(1L);
        wire.term = 2;
        // Older than a quarter of its length: asked for a proof, which the old leader gives.
        Grant second = grant("b");
        assertThat(wire.grants).isEqualTo(1);
        assertThat(second.since()).isEqualTo(first.since());
    }

    @Test
    void aPooledLeaseCountsFromItsProofWhenTheTermIsTheSame() throws Exception {
        Grant first = grant("a");
        backend.release(first.claim());
        pass(10);
        Grant second = grant("b");
        assertThat(wire.grants).isEqualTo(1);
        assertThat(second.since() - first.since()).isEqualTo(TimeUnit.SECONDS.toNanos(10));
    }

    /** Where too little would be left, there is another proof before the grant. */
    @Test
    void aPooledLeaseWhoseProofDoesNotCountIsProvenAgain() throws Exception {
        Grant first = grant("a");
        backend.release(first.claim());
        pass(20);
        wire.beatTerms.add(1L);
        wire.term = 2;
        Grant second = grant("b");
        assertThat(second.since() - first.since()).isEqualTo(TimeUnit.SECONDS.toNanos(20));
        assertThat(wire.beats).isEqualTo(2);
    }

    /** A renewal under way sees the key gone, and may not end the lease: it is another claim's by then. */
    @Test
    void aRenewalThatARelaseOvertakesDoesNotEndTheNextClaimsLease() throws Exception {
        Grant first = grant("a");
        List<Grant> next = new ArrayList<>();
        wire.onFind = () -> {
            wire.onFind = null;
            try {
                backend.release(first.claim());
                next.add(grant("b"));
            } catch (InterruptedException e) {
                throw new AssertionError(e);
            }
        };
        Renewal renewal = backend.renew(List.of(first));
        assertThat(renewal.ended()).containsExactly(first);
        assertThat(wire.grants).as("one lease for both").isEqualTo(1);
        assertThat(wire.revoked).isEmpty();
        assertThat(backend.renew(next).live()).hasSize(1);
    }

    /** The other way round it is nobody else's, and ended. */
    @Test
    void theLeaseOfAnEndedClaimIsEnded() throws Exception {
        Grant grant = grant("a");
        long lease = wire.leaseOf("a");
        wire.remove("a");
        assertThat(backend.renew(List.of(grant)).ended()).containsExactly(grant);
        assertThat(wire.revoked).containsExactly(lease);
        assertThat(backend.release(grant.claim())).isFalse();
        assertThat(backend.known()).isZero();
    }

    /** An entering without an answer may still be on its way: its lease is not used again. */
    @Test
    void theLeaseOfAnUnansweredAcquireIsEnded() throws Exception {
        wire.loseEntering = true;
        assertThatThrownBy(() -> grant("a"))
                .isInstanceOfSatisfying(
                        LockStoreException.class,
                        e -> assertThat(e.mayHaveTakenEffect()).isTrue());
        wire.loseEntering = false;
        assertThat(backend.release(claim("a"))).isTrue();
        assertThat(wire.revoked).hasSize(1);
        Grant second = grant("b");
        assertThat(wire.grants).isEqualTo(2);
        assertThat(second.token()).isPositive();
    }

    /** Asked for again, the claim counts from a proof that is new, not from when its lease was asked for. */
    @Test
    void anEarlierClaimIsFoundAgainWithItsTokenAndAProof() throws Exception {
        wire.put("a", 77, 5, 30);
        Grant grant = grant("a");
        assertThat(grant.token()).isEqualTo(5);
        assertThat(grant.since()).isEqualTo(clock.get());
        assertThat(wire.beats).isEqualTo(1);
        assertThat(backend.release(grant.claim())).isTrue();
    }

    /** A release that could not end the lease is not done, and the next one does it. */
    @Test
    void aReleaseIsRepeatedUntilTheLeaseHasEnded() throws Exception {
        wire.loseEntering = true;
        assertThatThrownBy(() -> grant("a")).isInstanceOf(LockStoreException.class);
        wire.loseRevoking = true;
        assertThatThrownBy(() -> backend.release(claim("a"))).isInstanceOf(LockStoreException.class);
        assertThat(wire.revoked).isEmpty();
        wire.loseRevoking = false;
        backend.release(claim("a"));
        assertThat(wire.revoked).hasSize(1);
        assertThat(backend.known()).isZero();
    }

    /** Who is told that his turn may have come asks one server, and a majority where that one still shows who has left. */
    @Test
    void aServerThatLagsBehindIsNotTheLastWord() throws Exception {
        wire.put("first", 7, 5, 30);
        wire.onWatch = () -> {
            wire.lagging = wire.first();
            wire.remove("first");
        };
        Grant grant = backend.acquire(claim("a"), LEASE).grant().orElseThrow();
        assertThat(grant.token()).isGreaterThan(5);
        assertThat(wire.looksHere).containsExactly(false, true, false);
    }

    /** Its first look comes when the watch has begun, and after that nobody is asked. */
    @Test
    void whoIsToldOfTheWholeLineLooksOnlyIfSomethingWasMissed() throws Exception {
        wire.put("first", 7, 5, 30);
        wire.onFollow = to -> {
            to.begun(wire.revision + 1);
            wire.revision += 2;
            wire.onLook = () -> {
                wire.remove("first");
                to.gone(Scripted.key("first"), wire.revision + 1);
            };
        };
        Grant grant = backend.acquire(claim("a"), LEASE).grant().orElseThrow();
        assertThat(grant.token()).isEqualTo(11);
        assertThat(wire.looksHere).containsExactly(false);
    }

    /** A proof of life is too old when the turn comes: there is another, and the grant counts from that. */
    @Test
    void aTurnThatComesLateIsProven() throws Exception {
        wire.put("first", 7, 5, 30);
        wire.onFollow = to -> {
            to.begun(10);
            wire.remove("first");
            to.gone(Scripted.key("first"), 12);
            pass(20);
        };
        Grant grant = backend.acquire(claim("a"), LEASE).grant().orElseThrow();
        assertThat(grant.since()).isEqualTo(clock.get());
        assertThat(wire.beats).isEqualTo(1);
        assertThat(wire.looksHere).containsExactly(false);
    }

    /** The own key goes first: what the others do then gives no right to anything. */
    @Test
    void whoseKeyIsRemovedWhileHeFollowsEntersAgain() throws Exception {
        wire.put("first", 7, 5, 30);
        wire.onFollow = to -> {
            to.begun(10);
            wire.remove("a");
            wire.remove("first");
            to.gone(Scripted.key("a"), 12);
            to.gone(Scripted.key("first"), 13);
        };
        Grant grant = backend.acquire(claim("a"), LEASE).grant().orElseThrow();
        assertThat(grant.token()).isEqualTo(12);
        assertThat(wire.leaseOf("a")).isEqualTo(102);
        assertThat(wire.revoked).containsExactly(101L);
    }

    /** A watch that is silent, as of a server that is cut off, holds up nobody for longer than a call. */
    @Test
    void whoIsToldNothingLooksForHimself() throws Exception {
        wire.put("first", 7, 5, 30);
        wire.onFollow = to -> {
            to.begun(10);
            wire.remove("first");
        };
        // Its third is longer than the patience.
        Claim claim = Claim.of("name", "a", Duration.ofHours(1));
        assertThat(backend.acquire(claim, Duration.ofSeconds(20)).grant()).isPresent();
        assertThat(wire.looksHere).containsExactly(false);
        assertThat(wire.follows).as("ended").isZero();
    }

    /** A store in memory, for one name. */
    private static final class Scripted implements Wire {
        final Map<String, Entry> line = new LinkedHashMap<>();
        final Map<Long, Long> seconds = new LinkedHashMap<>();
        final Deque<Long> beatTerms = new ArrayDeque<>();
        final Set<Long> revoked = new HashSet<>();
        long term = 1;
        long revision = 10;
        int beats;
        int grants;
        boolean loseEntering;
        boolean loseRevoking;
        Runnable onFind;
        /** Happens while somebody watches, who is told then. */
        Runnable onWatch;
        /** Is told of the whole line, if somebody can be. */
        Consumer<Departures> onFollow;

        Runnable onLook;
        int follows;
        /** Whom one server still shows as the oldest. */
        Entry lagging;

        final List<Boolean> looksHere = new ArrayList<>();

        private static String key(String owner) {
            return StoredLayout.of("mortise", "name").of(owner);
        }

        long leaseOf(String owner) {
            return line.get(key(owner)).lease();
        }

        void remove(String owner) {
            line.remove(key(owner));
        }

        void put(String owner, long lease, long created, long length) {
            line.put(key(owner), new Entry(key(owner), StoredLayout.value(length), created, lease));
            seconds.put(lease, length);
        }

        private List<Entry> before(String own) {
            return line.values().stream()
                    .filter(entry -> !entry.key().equals(own))
                    .toList();
        }

        private Entry first() {
            return line.isEmpty() ? null : line.values().iterator().next();
        }

        @Override
        public String shown() {
            return "scripted";
        }

        @Override
        public Line enter(StoredLayout keys, String owner, String value, long lease, boolean ifFree, Deadline limit)
                throws StoreFailure {
            String own = keys.of(owner);
            if (!seconds.containsKey(lease)) {
                throw new LeaseGone(null);
            }
            boolean made = line.isEmpty() || (!ifFree && !line.containsKey(own));
            if (made) {
                line.put(own, new Entry(own, value, ++revision, lease));
            }
            if (loseEntering) {
                throw Failures.late("scripted", true, null);
            }
            Entry oldest = first();
            return onFollow == null
                    ? new Line(line.get(own), made, oldest.key().equals(own) ? null : oldest, term)
                    : new Line(line.get(own), made, before(own), revision, term);
        }

        @Override
        public Line look(StoredLayout keys, String owner, long created, boolean here, Deadline limit) {
            looksHere.add(here);
            if (onLook != null) {
                Line seen = new Line(line.get(keys.of(owner)), false, before(keys.of(owner)), revision, term);
                onLook.run();
                return seen;
            }
            Entry oldest = here && lagging != null ? lagging : first();
            return new Line(
                    line.get(keys.of(owner)),
                    false,
                    oldest == null || oldest.key().equals(keys.of(owner)) ? null : oldest,
                    term);
        }

        @Override
        public Left leave(StoredLayout keys, String owner, Deadline limit) {
            Entry oldest = first();
            Entry own = line.remove(keys.of(owner));
            return new Left(own, oldest, first(), term, false);
        }

        @Override
        public Found find(List<String> keys, Deadline limit) {
            Runnable first = onFind;
            if (first != null) {
                onFind = null;
                first.run();
            }
            return new Found(
                    keys.stream().filter(line::containsKey).map(line::get).toList(), term);
        }

        @Override
        public Entry oldest(StoredLayout keys, Deadline limit) {
            return first();
        }

        @Override
        public Granted grant(long length, Deadline limit) {
            long id = 100L + ++grants;
            seconds.put(id, length);
            return new Granted(id, length);
        }

        @Override
        public void revoke(long lease, Deadline limit) throws StoreFailure {
            if (loseRevoking) {
                throw Failures.late("scripted", true, null);
            }
            revoked.add(lease);
            seconds.remove(lease);
            line.values().removeIf(entry -> entry.lease() == lease);
        }

        @Override
        public CompletableFuture<?> revokeSoon(long lease) {
            revoked.add(lease);
            seconds.remove(lease);
            line.values().removeIf(entry -> entry.lease() == lease);
            return CompletableFuture.completedFuture(null);
        }

        @Override
        public long left(long lease, Deadline limit) {
            return seconds.getOrDefault(lease, -1L);
        }

        @Override
        public Beat beat(long lease) {
            beats++;
            Long old = beatTerms.poll();
            Proof proof = new Proof(seconds.getOrDefault(lease, 0L), old == null ? term : old);
            return limit -> proof;
        }

        @Override
        public Watching watch(String key) {
            return new Watching() {
                @Override
                public boolean begun(Deadline limit) {
                    return true;
                }

                @Override
                public boolean await(Deadline limit) {
                    onWatch.run();
                    return true;
                }

                @Override
                public boolean isBroken() {
                    return false;
                }

                @Override
                public void close() {}
            };
        }

        @Override
        public Watching watch(StoredLayout keys, Departures to) {
            if (onFollow == null) {
                return null;
            }
            follows++;
            Consumer<Departures> tells = onFollow;
            return new Watching() {
                @Override
                public boolean begun(Deadline limit) {
                    tells.accept(to);
                    return true;
                }

                @Override
                public boolean await(Deadline limit) {
                    throw new AssertionError("it tells of each");
                }

                @Override
                public boolean isBroken() {
                    return false;
                }

                @Override
                public void close() {
                    follows--;
                }
            };
        }

        @Override
        public void probe(String prefix, Deadline limit) {}

        @Override
        public boolean isClosed() {
            return false;
        }

        @Override
        public void close() {}
    }
}
