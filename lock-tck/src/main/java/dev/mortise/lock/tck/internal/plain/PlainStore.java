package dev.mortise.lock.tck.internal.plain;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Consistency;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.Guarantees;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.Renewal;
import dev.mortise.lock.spi.StoreEvent;
import dev.mortise.lock.tck.Faults;
import dev.mortise.lock.tck.PlainLock;
import dev.mortise.lock.tck.Store;
import dev.mortise.lock.tck.TcpProxy;
import dev.mortise.lock.tck.internal.model.Event;
import dev.mortise.lock.tck.internal.model.History;
import dev.mortise.lock.tck.internal.model.Rule;
import dev.mortise.lock.tck.internal.scenario.Scenario;
import dev.mortise.lock.tck.internal.scenario.Step.Kind;
import java.time.Duration;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/** The TCK's view of a {@link PlainLock}. All scenarios share three clients, because a client can be expensive. */
@SuppressWarnings("try") // Closing passes on whatever the user's clients throw.
public final class PlainStore implements Store {
    private static final Set<Rule> BASIC = EnumSet.of(
            Rule.R0_4,
            Rule.R1_1,
            Rule.R1_2,
            Rule.R2_1,
            Rule.R2_4,
            Rule.R3_1,
            Rule.R3_2,
            Rule.R3_9,
            Rule.R3_10,
            Rule.R4_1,
            Rule.R4_4);
    private static final Set<Rule> NEED_EXTEND = EnumSet.of(Rule.R2_3, Rule.R3_4, Rule.R3_5, Rule.R3_7);
    private static final Set<Rule> NEED_TOKENS =
            EnumSet.of(Rule.R5_1, Rule.R5_2, Rule.R5_3, Rule.R5_5, Rule.R5_6, Rule.R5_7);

    private final @Nullable TcpProxy proxy;
    private final String title;
    private final Duration timeout;
    private final List<PlainLock> clients = new ArrayList<>();
    private final AtomicInteger connected = new AtomicInteger();
    private final Guarantees guarantees;
    private final boolean extendable;
    private final boolean hasTokens;

    /**
     * Opens the clients, and takes one lock to check the adapter and to learn which of its optional methods work.
     *
     * @param timeout the longest time that a call may take
     * @param proxy through which the clients connect, if any
     */
    public PlainStore(
            String title, Callable<PlainLock> connect, String prefix, Duration timeout, @Nullable TcpProxy proxy)
            throws Exception {
        this.proxy = proxy;
        this.title = title;
        this.timeout = timeout;
        try {
            while (clients.size() < Scenario.CLIENTS) {
                clients.add(connect.call());
            }
            Duration shortest = clients.get(0).shortestTtl();
            Duration lag = clients.get(0).expiryLag();
            guarantees = Guarantees.builder(Consistency.BEST_EFFORT)
                    .exclusionSurvives(StoreEvent.RELEASE_AND_EXPIRY)
                    .tokensSurvive(StoreEvent.RELEASE_AND_EXPIRY)
                    .leases(shortest, shortest.plusDays(1), shortest)
                    .freedWithin(ttl -> ttl.plus(lag))
                    .build();
            try (LockBackend probe = connect()) {
                Grant grant = probe.acquire(Claim.of(prefix + "probe", "tck", shortest.multipliedBy(30)), Duration.ZERO)
                        .grant()
                        .orElseThrow(() -> new IllegalArgumentException(
                                title + ": tryLock returned empty for a name that nobody holds; check the adapter"));
                Renewal renewal = probe.renew(List.of(grant));
                extendable = !renewal.live().isEmpty() || !renewal.ended().isEmpty();
                hasTokens = grant.token() != Event.NO_TOKEN;
                requireNoWait(grant.claim());
            }
        } catch (Exception e) {
            close();
            throw e;
        }
    }

    /** Tries a held lock. One slow call may be the machine's fault, so only three are an error. */
    private void requireNoWait(Claim held) {
        Duration limit = timeout.dividedBy(20);
        try (PlainBackend rival = new PlainBackend(title, clients.get(1), guarantees, limit)) {
            for (int i = 0; i < 3; i++) {
                try {
                    rival.acquire(Claim.of(held.name(), "rival" + i, held.lease()), Duration.ZERO);
                    return;
                } catch (LockStoreException e) {
                    if (!(e.getCause() instanceof TimeoutException)) {
                        return; // Rule 0.4 reports it.
                    }
                }
            }
        }
        throw new IllegalArgumentException(
                title + ": tryLock waited " + limit.toMillis() + " ms for a held lock; make it return empty at once");
    }

    /** Whether the rule applies to a plain lock that has all optional methods. */
    public static boolean applies(Rule rule) {
        return rule == Rule.R7_16 || BASIC.contains(rule) || NEED_EXTEND.contains(rule) || NEED_TOKENS.contains(rule);
    }

    /** Whether the rule applies to this lock. */
    public boolean tests(Rule rule) {
        return BASIC.contains(rule)
                || (proxy != null && rule == Rule.R7_16)
                || (extendable && NEED_EXTEND.contains(rule))
                || (hasTokens && NEED_TOKENS.contains(rule));
    }

    /** Returns why this lock is not tested for a rule that {@link #applies}. */
    public String lacking(Rule rule) {
        return rule == Rule.R7_16
                ? "the clients do not connect through the TCK's proxy; see TckRun.through"
                : NEED_TOKENS.contains(rule) ? "the lock has no fencing token" : "the adapter has no extend";
    }

    /** Returns the scenarios without the steps that this lock cannot take, and without duplicates. */
    public List<Scenario> playable(List<Scenario> scenarios) {
        Set<Kind> kinds = EnumSet.of(Kind.ACQUIRE, Kind.RELEASE, Kind.RACE, Kind.WAIT, Kind.EDGE, Kind.CHECK);
        if (extendable) {
            kinds.addAll(List.of(Kind.RENEW, Kind.RENEW_ALL));
        }
        if (hasTokens) {
            kinds.addAll(List.of(Kind.READ, Kind.WRITE));
        }
        Set<String> seen = new HashSet<>();
        return scenarios.stream()
                // Without its long lease, a scenario would test nothing new.
                .filter(scenario -> scenario.isGenerated()
                        || scenario.find(Kind.ACQUIRE_LONG, Kind.WATCH).isEmpty()
                        || scenario.find(Kind.CUT, Kind.STALL).isPresent())
                .map(scenario -> scenario.find(Kind.CUT, Kind.STALL).isPresent() ? scenario : scenario.only(kinds))
                .filter(scenario -> seen.add(scenario.text()))
                .toList();
    }

    @Override
    public LockBackend connect() {
        return new PlainBackend(title, clients.get(connected.getAndIncrement() % clients.size()), guarantees, timeout);
    }

    /** Many libraries refuse a client's second thread until its first has unlocked, whatever the store says. */
    public static boolean hasOpenHandle(History history, Event refusal) {
        Set<Integer> open = new HashSet<>();
        for (Event e : history.events()) {
            if (e.client() == refusal.client() && e.name().equals(refusal.name()) && e.invoked() < refusal.invoked()) {
                if (e.op() == Event.Op.ACQUIRE && e.outcome() == Event.Outcome.DONE) {
                    open.add(e.attempt());
                } else if (e.op() == Event.Op.RELEASE) {
                    open.remove(e.attempt());
                }
            }
        }
        return !open.isEmpty();
    }

    @Override
    public Optional<Faults> faults() {
        return Optional.ofNullable(proxy).map(Network::new);
    }

    /** Only the steps that cut a call use it. */
    private record Network(TcpProxy proxy) implements Faults {
        @Override
        public void delayReplies(Duration by) {}

        @Override
        public BooleanSupplier loseReply() {
            return () -> false;
        }

        @Override
        public void heal() {}

        @Override
        public List<TcpProxy> clientProxies() {
            return List.of(proxy);
        }
    }

    @Override
    public boolean canEvict() {
        return false;
    }

    @Override
    public void evict(String name) {
        throw new IllegalStateException("the TCK cannot evict the holder of a plain lock");
    }

    @Override
    public Map<String, String> about() {
        Map<String, String> about = new LinkedHashMap<>();
        about.put("store", title);
        about.put("extend", extendable ? "yes" : "no");
        about.put("fencing token", hasTokens ? "yes" : "no");
        return about;
    }

    @Override
    public void close() throws Exception {
        for (PlainLock client : clients) {
            client.close();
        }
    }
}
