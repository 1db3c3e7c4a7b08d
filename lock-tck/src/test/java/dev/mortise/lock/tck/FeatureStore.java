package dev.mortise.lock.tck;

import dev.mortise.lock.InMemoryBackend;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.internal.Owners;
import dev.mortise.lock.spi.Attempt;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Consistency;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.Guarantees;
import dev.mortise.lock.spi.Holder;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.Renewal;
import dev.mortise.lock.spi.StoreEvent;
import dev.mortise.lock.tck.internal.run.ForwardingBackend;
import dev.mortise.lock.tck.internal.run.Trial;
import java.math.BigDecimal;
import java.math.MathContext;
import java.time.Duration;
import java.util.Collection;
import java.util.HashMap;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/** A model for chapter 9: locks and marks in memory, with at most one deliberate bug. */
final class FeatureStore implements Store, Faults {
    private static final Guarantees GUARANTEES = Guarantees.builder(Consistency.BEST_EFFORT)
            .exclusionSurvives(StoreEvent.RELEASE_AND_EXPIRY, StoreEvent.CLIENT_CRASH, StoreEvent.STORE_RESTART)
            .tokensSurvive(StoreEvent.RELEASE_AND_EXPIRY, StoreEvent.CLIENT_CRASH, StoreEvent.STORE_RESTART)
            .leases(Duration.ofMillis(10), Duration.ofDays(1), Duration.ofMillis(1))
            .freedWithin(lease -> lease)
            .outlivesClient(true)
            .marks(true)
            .lists(true)
            .build();

    private final InMemoryBackend locks = new InMemoryBackend();
    private final Map<String, Holder> records = new ConcurrentHashMap<>();
    private final Map<String, Grant> tickets = new ConcurrentHashMap<>();
    private final AtomicBoolean loseNext = new AtomicBoolean();
    private final @Nullable Wrong wrong;
    private volatile InMemoryBackend marks = new InMemoryBackend();

    FeatureStore(@Nullable Wrong wrong) {
        this.wrong = wrong;
    }

    @Override
    public LockBackend connect() {
        return new Client();
    }

    @Override
    public void evict(String name) {
        locks.evict(name);
    }

    @Override
    public Optional<Faults> faults() {
        return Optional.of(this);
    }

    @Override
    public void delayReplies(Duration by) {}

    @Override
    public BooleanSupplier loseReply() {
        loseNext.set(true);
        return () -> true;
    }

    @Override
    public void heal() {
        loseNext.set(false);
    }

    @Override
    public Set<Fault> possible() {
        return Set.of(Fault.SERVER_KILLED);
    }

    @Override
    public AutoCloseable begin(Fault fault) {
        return () -> {
            if (wrong == Wrong.MARKS_IN_MEMORY) {
                marks = new InMemoryBackend();
            }
        };
    }

    private static LockStoreException failure(String what) {
        return LockStoreException.transientFailure("model", what, "retry", true, null);
    }

    private final class Client extends ForwardingBackend {
        private final Set<Grant> detached = ConcurrentHashMap.newKeySet();
        private final Set<Grant> adopted = ConcurrentHashMap.newKeySet();
        private final Map<Claim, Duration> oldLeases = new ConcurrentHashMap<>();
        private final InMemoryBackend ownMarks = new InMemoryBackend();

        Client() {
            super(locks);
        }

        @Override
        public Guarantees guarantees() {
            return GUARANTEES;
        }

        @Override
        public Attempt acquire(Claim claim, Duration patience) throws InterruptedException {
            if (wrong == Wrong.DETACHED_KEEPS_SESSION && detached.size() >= 50) {
                throw failure("no session is free");
            }
            if (wrong == Wrong.REFUSES_HELPER_NAMES && claim.name().contains("#permit")) {
                throw LockStoreException.permanentFailure("model", "invalid name", "rename it", false, null);
            }
            Grant ticket = tickets.get(claim.name());
            if (wrong == Wrong.DETACHED_BLOCKS_WAITERS && ticket != null && !Trial.overdue(ticket)) {
                return Attempt.held(Duration.ofMillis(10));
            }
            Attempt attempt = locks.acquire(claim, patience);
            if (wrong == Wrong.LISTS_ENDED_CLAIMS) {
                locks.holder(claim.name()).ifPresent(holder -> records.put(claim.name(), holder));
            }
            return attempt;
        }

        @Override
        public Renewal renew(Collection<Grant> grants) {
            if (wrong == Wrong.DETACHED_KEPT_ALIVE) {
                locks.renew(Set.copyOf(detached));
            }
            Renewal renewal = locks.renew(grants);
            for (Grant live : renewal.live()) {
                if (wrong == Wrong.RENEWED_HEIR_NEVER_ENDS && Owners.is(live.owner(), Owners.State.IN_USE)) {
                    locks.adopt(live, Trial.claim(live.name(), Duration.ofDays(1)));
                }
                if (wrong == Wrong.RENEWAL_ERASES_MARK) {
                    marks.advance(live.claim(), Long.MAX_VALUE, 0);
                }
                if (wrong == Wrong.HEIR_RENEWED_FOR_OLD_LEASE && oldLeases.containsKey(live.claim())) {
                    locks.adopt(live, Claim.of(live.name(), live.owner(), oldLeases.get(live.claim())));
                }
            }
            return renewal;
        }

        @Override
        public boolean release(Claim claim) {
            records.remove(claim.name());
            if (wrong == Wrong.RELEASE_DELETES_MARK) {
                marks.advance(claim, Long.MAX_VALUE, 0);
            }
            return locks.release(claim);
        }

        @Override
        public Optional<Grant> adopt(Grant held, Claim heir) {
            Optional<Grant> grant = locks.adopt(held, heir);
            grant.ifPresent(adopted::add);
            oldLeases.put(heir, held.lease());
            if (wrong == Wrong.ADOPT_NEVER_SHORTENS && grant.isPresent()) {
                locks.adopt(grant.get(), Trial.claim(heir.name(), held.lease()));
            }
            return grant;
        }

        @Override
        public void detached(Grant grant) {
            detached.add(grant);
            tickets.put(grant.name(), grant);
        }

        @Override
        public OptionalLong advance(Claim by, long from, long to) {
            if (wrong == Wrong.SWALLOWS_INTERRUPT) {
                Thread.interrupted();
            }
            if (wrong == Wrong.LISTS_MARKS) {
                records.put(by.name(), Holder.of(by.owner(), to, Duration.ZERO));
            }
            OptionalLong answer = compareAndSet(by, from, to);
            if (!loseNext.getAndSet(false)) {
                return answer;
            }
            if (wrong == Wrong.RESENDS_AS_ANOTHER_OWNER) {
                return compareAndSet(Trial.claim(by.name(), by.lease()), from, to);
            }
            if (wrong == Wrong.LOST_ADVANCE_SUCCEEDS) {
                return OptionalLong.empty();
            }
            throw failure("no response");
        }

        private OptionalLong compareAndSet(Claim by, long from, long to) {
            if (wrong == null) {
                return marks.advance(by, from, to);
            }
            long mark = marks.advance(Trial.claim(by.name(), by.lease()), -1, 1).orElseThrow();
            return switch (wrong) {
                case MARKS_COMPARED_AS_TEXT ->
                    marks.advance(by, String.valueOf(mark).compareTo(String.valueOf(from)) <= 0 ? mark : -1, to);
                case READ_WRITES -> marks.advance(by, Math.max(0, from), to);
                case MARKS_AS_FLOATS -> marks.advance(by, from, new BigDecimal(to, new MathContext(14)).longValue());
                case MARK_NAMES_FOLDED ->
                    marks.advance(Claim.of(by.name().toLowerCase(Locale.ROOT), by.owner(), by.lease()), from, to);
                case MARK_READ_THEN_WRITTEN -> {
                    LockSupport.parkNanos(2_000_000);
                    yield marks.advance(by, mark <= from ? Long.MAX_VALUE : from, to);
                }
                case FIRST_MARK_CONFLICTS -> {
                    LockSupport.parkNanos(mark == 0 ? 2_000_000 : 0);
                    OptionalLong refusal = marks.advance(by, from, to);
                    if (mark == 0 && refusal.orElse(0) > 0) {
                        throw failure("duplicate key");
                    }
                    yield refusal;
                }
                case MARKS_PER_CLIENT -> ownMarks.advance(by, from, to);
                default -> marks.advance(by, from, to);
            };
        }

        @Override
        public Map<String, Holder> holders(String prefix, int limit) {
            if (wrong == Wrong.PREFIX_IS_A_PATTERN && prefix.endsWith("_")) {
                return locks.holders(prefix.substring(0, prefix.length() - 1), limit);
            }
            int most = wrong == Wrong.FIRST_PAGE_ONLY ? Math.min(limit, 256) : limit;
            Map<String, Holder> found = new HashMap<>(records);
            found.putAll(locks.holders(prefix, wrong == Wrong.LIMIT_IGNORED ? Integer.MAX_VALUE : most));
            return found;
        }

        private final Map<String, Holder> cache = new ConcurrentHashMap<>();

        @Override
        public Optional<Holder> holder(String name) {
            if (loseNext.getAndSet(false)) {
                if (wrong == Wrong.FAILED_READ_IS_EMPTY) {
                    return Optional.empty();
                }
                throw failure("no response");
            }
            if (wrong == Wrong.HOLDER_CUTS_OWNER) {
                return locks.holder(name).map(h -> Holder.of(h.owner().split(":", 2)[0], h.token(), h.rest()));
            }
            if (wrong == Wrong.HOLDER_IS_CACHED) {
                return locks.holder(name).map(current -> cache.computeIfAbsent(name, unused -> current));
            }
            return locks.holder(name)
                    .map(holder -> wrong == Wrong.LEASE_IS_THE_REST
                            ? Holder.of(holder.owner(), holder.token(), holder.rest(), holder.rest())
                            : holder);
        }

        @Override
        public void close() {
            if (wrong == Wrong.DETACHED_DIES_AT_CLOSE) {
                detached.forEach(grant -> locks.release(grant.claim()));
            }
            if (wrong == Wrong.CLOSE_ENDS_ADOPTED) {
                adopted.forEach(grant -> locks.release(grant.claim()));
            }
        }
    }
}
