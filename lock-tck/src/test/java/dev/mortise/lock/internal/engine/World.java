package dev.mortise.lock.internal.engine;

import static dev.mortise.lock.TestAccess.lossOf;
import static dev.mortise.lock.internal.engine.SimulatedClient.holdOf;

import dev.mortise.lock.InMemoryBackend;
import dev.mortise.lock.Lease;
import dev.mortise.lock.LockException;
import dev.mortise.lock.Loss;
import dev.mortise.lock.VirtualTime;
import dev.mortise.lock.internal.Nanos;
import dev.mortise.lock.spi.Attempt;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.Holder;
import dev.mortise.lock.spi.Renewal;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.function.Supplier;

/**
 * Simulates clients with the real engine over a faulty network in virtual time, and continuously checks the rules of
 * chapter C. It is in this package because it inspects the engine. {@code SimulationTest} plays the scenarios.
 */
public final class World {
    static final Duration LEASE = Duration.ofSeconds(1);
    private static final long MS = 1_000_000;
    private static final long MARGIN_NANOS = LEASE.toNanos() / 100 + 2 * MS;
    private static final long CALL_NANOS = SimulatedClient.CALL_TIMEOUT.toNanos();

    private final VirtualTime time = new VirtualTime();
    private final InMemoryBackend store = new InMemoryBackend(time);
    private final WrongClient wrong;
    private final List<SimulatedClient> clients = new ArrayList<>();
    private final List<RequestLog> sent = new ArrayList<>();
    private final List<Wait> waits = new ArrayList<>();
    private final List<TrackedLease> leases = new ArrayList<>();
    private final List<String> broken = new ArrayList<>();
    private final Map<String, Long> freeSince = new HashMap<>();
    private final Set<String> names = new HashSet<>();
    private final Set<String> handedOut = new HashSet<>();
    private final Map<String, Long> evictedClaims = new HashMap<>();
    private final Map<SimulatedClient, Long> faults = new HashMap<>();
    private int adoptions;

    /** Creates the clients, which are correct if {@code wrong} is null. */
    public World(int clients, WrongClient wrong) {
        this.wrong = wrong;
        for (int i = 0; i < clients; i++) {
            this.clients.add(new SimulatedClient(i, time, store, network -> {
                RequestLog record = new RequestLog(network);
                sent.add(record);
                return WrongClient.wrap(wrong, record, time::nanoTime, handedOut);
            }));
        }
    }

    /** Records the requests and responses of each owner, independently of the client's own state. */
    private final class RequestLog implements ScriptedGateway {
        private final Gateway network;
        final Map<String, Long> asked = new HashMap<>();
        final Map<String, Long> confirmed = new HashMap<>();
        final Map<String, List<Long>> released = new HashMap<>();
        final Set<String> acknowledged = new HashSet<>();
        final Map<String, Long> unknown = new HashMap<>();

        RequestLog(Gateway network) {
            this.network = network;
        }

        @Override
        public Call acquire(Claim claim, Duration patience, Executor on, Callback<Attempt> done) {
            long now = time.nanoTime();
            asked.put(claim.owner(), now);
            return network.acquire(claim, patience, on, (attempt, error) -> {
                if (error == null && attempt != null) {
                    confirmed.put(claim.owner(), now);
                } else if (EngineContext.mayHaveTakenEffect(error)) {
                    unknown.putIfAbsent(claim.owner(), time.nanoTime());
                }
                done.accept(attempt, error);
            });
        }

        @Override
        public void renew(List<Grant> grants, Executor on, Callback<Renewal> done) {
            long now = time.nanoTime();
            grants.forEach(grant -> asked.put(grant.owner(), now));
            network.renew(grants, on, (renewal, error) -> {
                if (renewal != null) {
                    renewal.live().forEach(grant -> confirmed.put(grant.owner(), now));
                }
                done.accept(renewal, error);
            });
        }

        @Override
        public void release(Claim claim, Executor on, Callback<Boolean> done) {
            long now = time.nanoTime();
            released.computeIfAbsent(claim.owner(), o -> new ArrayList<>()).add(now);
            network.release(claim, on, (live, error) -> {
                // The client may have given up on a later response, and left the claim to expire.
                if (error == null && time.nanoTime() - now < CALL_NANOS) {
                    acknowledged.add(claim.owner());
                }
                done.accept(live, error);
            });
        }

        @Override
        public void adopt(Grant held, Claim heir, Executor on, Callback<Grant> done) {
            long now = time.nanoTime();
            asked.put(heir.owner(), now);
            network.adopt(held, heir, on, (grant, error) -> {
                if (grant != null) {
                    confirmed.put(heir.owner(), now);
                }
                done.accept(grant, error);
            });
        }
    }

    /** An acquire in progress. */
    private static final class Wait {
        final SimulatedClient client;
        final String name;
        final long asked;
        final long patience;
        final long largestToken;
        final CompletableFuture<Optional<Lease>> future;
        boolean disturbed;
        boolean evicted;

        Wait(
                SimulatedClient client,
                String name,
                long asked,
                long patience,
                long largestToken,
                boolean disturbed,
                CompletableFuture<Optional<Lease>> future) {
            this.client = client;
            this.name = name;
            this.asked = asked;
            this.patience = patience;
            this.largestToken = largestToken;
            this.future = future;
            this.disturbed = disturbed;
        }
    }

    /** A lease that was handed to a user. */
    private final class TrackedLease {
        final SimulatedClient client;
        final Lease lease;
        boolean over;
        boolean released;
        boolean evicted;
        boolean disturbed;
        boolean notified;
        boolean judged;
        long evictedAt;

        TrackedLease(SimulatedClient client, Lease lease, long largestToken) {
            this.client = client;
            this.lease = lease;
            this.evictedAt = evictedClaims.getOrDefault(holdOf(lease).claim().owner(), 0L);
            rule(
                    "C5.1",
                    token() > largestToken,
                    () -> lease + " is not above " + largestToken + ", known when it was asked for");
            for (TrackedLease other : leases) {
                boolean same = other.lease.name().equals(lease.name()) && other.token() == token();
                rule("C5.1", !same, () -> lease + " has the token of " + other.lease);
            }
            this.disturbed = !client.fates.isEmpty() || client.isStopped();
            if (wrong != WrongClient.NOT_TOLD) {
                lease.onLoss(loss -> notified = true);
            } else {
                lease.onLoss(loss -> {});
            }
        }

        long token() {
            return wrong == WrongClient.TOKEN_OF_THE_CLAIM
                    ? holdOf(lease).grant().token()
                    : lease.token();
        }

        /** Computes the result of isHeld() without calling it, because the client may be paused. */
        boolean isHeld(long now) {
            Hold hold = holdOf(lease);
            if (wrong == WrongClient.NO_DEADLINE) {
                return hold.state() == Hold.State.HELD;
            }
            if (wrong == WrongClient.REVIVED && hold.state() == Hold.State.LOST) {
                RequestLog calls = sent.get(client.number);
                long confirmed = calls.confirmed.getOrDefault(hold.claim().owner(), 0L);
                return !notified || now < confirmed + LEASE.toNanos() - MARGIN_NANOS;
            }
            return hold.state() == Hold.State.HELD && now - hold.end() < 0;
        }
    }

    /** An access to the resource, with the lease under which it happens. */
    public record Access(int attempt, long token, long now) {}

    // Steps

    public void acquire(int client, String name, long patience) {
        SimulatedClient of = clients.get(client);
        if (of.isStopped()) {
            return;
        }
        names.add(name);
        long asked = wrong == WrongClient.PATIENCE_FOR_EACH_TRY && patience > 0 ? patience + 2 * CALL_NANOS : patience;
        waits.add(new Wait(
                of,
                name,
                time.nanoTime(),
                patience,
                largestToken(name),
                // Read this before the call, which consumes the next fate. Earlier calls may still be in flight.
                !of.fates.isEmpty() || time.nanoTime() < faults.getOrDefault(of, 0L),
                of.engine.acquireAsync(name, new LeaseOptions(LEASE, Nanos.FOREVER), asked)));
    }

    public void release(int client, String name) {
        held(client, name).ifPresent(this::release);
    }

    private void release(TrackedLease known) {
        known.released = true;
        CompletableFuture<Boolean> unused =
                known.client.engine.release(holdOf(known.lease), task -> time.schedule(Duration.ZERO, task));
    }

    private Optional<TrackedLease> held(int client, String name) {
        return leases.stream()
                .filter(l -> l.client.number == client && l.lease.name().equals(name) && l.isHeld(time.nanoTime()))
                .findFirst();
    }

    public void fate(int client, int which) {
        SimulatedClient of = clients.get(client);
        of.fates.add(List.of(SimulatedClient.Fate.values()).get(which));
        disturb(of);
    }

    public void stop(int client, long nanos) {
        clients.get(client).stop(Duration.ofNanos(nanos));
        disturb(clients.get(client));
    }

    private void disturb(SimulatedClient client) {
        faults.put(client, time.nanoTime() + 20 * CALL_NANOS);
        leases.stream().filter(l -> l.client == client).forEach(l -> l.disturbed = true);
        waits.stream().filter(w -> w.client == client).forEach(w -> w.disturbed = true);
    }

    public void evict(String name) {
        Optional<Holder> holder = store.holder(name);
        store.evict(name);
        long now = time.nanoTime();
        holder.ifPresent(h -> evictedClaims.put(h.owner(), now));
        for (TrackedLease each : leases) {
            if (each.lease.name().equals(name)) {
                each.evicted = true;
                each.evictedAt =
                        evictedClaims.getOrDefault(holdOf(each.lease).claim().owner(), 0L);
            }
        }
        waits.stream().filter(w -> w.name.equals(name)).forEach(w -> w.evicted = true);
    }

    public void cancel(int client) {
        waits.stream()
                .filter(w -> w.client.number == client && !w.client.isStopped())
                .toList()
                .forEach(w -> w.future.cancel(true));
    }

    /** The holder of the name hands its lease over to this client. */
    public void handOver(int client, String name) {
        SimulatedClient heir = clients.get(client);
        long now = time.nanoTime();
        Optional<TrackedLease> holder = leases.stream()
                .filter(l -> l.lease.name().equals(name) && l.isHeld(now) && l.lease.isHeld())
                .findFirst();
        if (holder.isEmpty()
                || heir.isStopped()
                || heir.fates.contains(SimulatedClient.Fate.HUNG)
                || holder.get().client.isStopped()
                || !holder.get().client.fates.isEmpty()) {
            return;
        }
        long largestToken = largestToken(name);
        try {
            String ticket = holder.get().lease.detach();
            heir.engine
                    .adopt(
                            Ticket.parse(ticket),
                            new LeaseOptions(LEASE, Nanos.FOREVER),
                            heir.engine.context().newOwner())
                    .ifPresent(lease -> {
                        adoptions++;
                        TrackedLease known = new TrackedLease(heir, lease, largestToken);
                        handedOut.add(holdOf(lease).claim().owner());
                        known.evicted = holder.get().evicted;
                        known.disturbed = true;
                        leases.add(known);
                    });
        } catch (LockException | IllegalStateException | AssertionError e) {
            // The detach or adopt was not confirmed, so no client relies on the new lease.
        }
    }

    /** The largest token among the name's leases that were handed to users. */
    private long largestToken(String name) {
        return leases.stream()
                .filter(l -> l.lease.name().equals(name))
                .mapToLong(TrackedLease::token)
                .max()
                .orElse(0);
    }

    public Optional<Access> access(int client, String name) {
        SimulatedClient of = clients.get(client);
        for (int i = leases.size() - 1; i >= 0 && !of.isStopped(); i--) {
            TrackedLease known = leases.get(i);
            if (known.client == of && known.lease.name().equals(name)) {
                return Optional.of(new Access(i, known.token(), time.nanoTime()));
            }
        }
        return Optional.empty();
    }

    /** Advances time to the earliest deadline plus this offset, which may be negative. */
    public void edge(long nanos) {
        long now = time.nanoTime();
        long end = leases.stream()
                .filter(l -> l.isHeld(now))
                .mapToLong(l -> holdOf(l.lease).end() - now)
                .filter(left -> left > 0)
                .min()
                .orElse(0);
        if (end > 0 && end + nanos > 0) {
            advance(end + nanos);
        }
    }

    /** Advances time in small steps, so that brief violations are detected too. */
    public void advance(long nanos) {
        long until = time.nanoTime() + nanos;
        while (time.nanoTime() < until) {
            time.advance(Duration.ofNanos(Math.min(10 * MS, until - time.nanoTime())));
            check();
        }
    }

    // Rule checks

    /** Records a violation unless {@code holds}. The message is lazy, because this runs millions of times. */
    private void rule(String rule, boolean holds, Supplier<String> what) {
        if (!holds && broken.size() < 100) {
            broken.add(rule + " at " + time.nanoTime() / MS + " ms: " + what.get());
        }
    }

    private void check() {
        long now = time.nanoTime();
        for (Wait wait : List.copyOf(waits)) {
            if (wait.future.isDone()) {
                waits.remove(wait);
                if (!wait.future.isCompletedExceptionally()) {
                    wait.future.join().ifPresent(lease -> {
                        TrackedLease known = new TrackedLease(wait.client, lease, wait.largestToken);
                        handedOut.add(holdOf(lease).claim().owner());
                        known.evicted = wait.evicted;
                        known.disturbed |= wait.disturbed;
                        known.over = !known.isHeld(now);
                        leases.add(known);
                    });
                }
            } else if (!wait.disturbed) {
                rule(
                        "C4.1",
                        now - wait.asked <= wait.patience + CALL_NANOS + 20 * MS,
                        () -> "a wait of client " + wait.client.number + " goes on " + (now - wait.asked) / MS
                                + " ms after its call");
            }
        }
        Map<String, TrackedLease> holders = new HashMap<>();
        for (TrackedLease known : leases) {
            checkLease(known, now, holders);
        }
        for (String name : names) {
            if (store.holder(name).isPresent()) {
                freeSince.remove(name);
                continue;
            }
            long since = freeSince.computeIfAbsent(name, n -> now);
            for (Wait wait : waits) {
                rule(
                        "C4.2",
                        hasDisturbedWaiter(wait)
                                || !wait.name.equals(name)
                                || now - Math.max(since, wait.asked) < 2 * CALL_NANOS,
                        () -> "client " + wait.client.number + " waits for a lock that is free");
            }
        }
        for (SimulatedClient client : clients) {
            if (!client.faults.isEmpty()) {
                rule("C7.3", client.faults.stream().noneMatch(f -> f.contains("owner")), client.faults::toString);
                rule("engine", client.faults.stream().allMatch(f -> f.contains("owner")), client.faults::toString);
            }
        }
    }

    /** Whether the client has a disturbed waiter, which an undisturbed one may be queued behind. */
    private boolean hasDisturbedWaiter(Wait wait) {
        return waits.stream().anyMatch(w -> w.client == wait.client && w.disturbed);
    }

    private void checkLease(TrackedLease known, long now, Map<String, TrackedLease> holders) {
        Hold hold = holdOf(known.lease);
        boolean held = known.isHeld(now);
        Supplier<String> who = () -> known.lease + " of client " + known.client.number;
        if (held && !known.evicted) {
            TrackedLease other = holders.put(known.lease.name(), known);
            rule(
                    "C1.1",
                    other == null,
                    () -> "two holders: " + who.get() + (other == null ? "" : " and " + other.lease));
        }
        RequestLog calls = sent.get(known.client.number);
        Long asked = calls.asked.get(hold.claim().owner());
        Long confirmed = calls.confirmed.get(hold.claim().owner());
        if (asked != null && confirmed != null) {
            rule(
                    "C3.1",
                    hold.end() <= asked + LEASE.toNanos() - MARGIN_NANOS,
                    () -> "the deadline of " + who.get() + " is late");
            rule(
                    "C3.6",
                    hold.end() <= confirmed + LEASE.toNanos() - MARGIN_NANOS,
                    () -> "lengthened without an answer: " + who.get());
        }
        rule("C3.2", !held || now < hold.end(), () -> "held after the deadline: " + who.get());
        rule(
                "C3.2",
                known.client.isStopped() || now < hold.end() || hold.state() != Hold.State.HELD,
                () -> "not noticed after the deadline: " + who.get());
        rule("C3.3", !known.over || !held, () -> "held again: " + who.get());
        if (hold.state() == Hold.State.LOST && !known.judged) {
            known.judged = true;
            rule("C3.4", known.disturbed || known.evicted, () -> "lost, though all was well: " + who.get());
            boolean early =
                    lossOf(known.lease).isPresent() && lossOf(known.lease).get().reason() == Loss.Reason.REVOKED;
            rule(
                    "C3.6",
                    known.evicted || !early,
                    () -> "lost before its deadline, and nobody had ended it: " + who.get());
        }
        if (held && known.evictedAt > 0 && !known.disturbed) {
            rule(
                    "C3.5",
                    now - known.evictedAt < LEASE.toNanos() / 3 + LEASE.toNanos() / 10,
                    () -> "still held " + (now - known.evictedAt) / MS + " ms after it was taken away: " + who.get());
        }
        known.over |= !held;
    }

    /** Ends all faults, lets time pass, and checks what must have happened by then. Returns all violations. */
    public List<String> quiesce() {
        clients.forEach(client -> client.fates.clear());
        advance(4_000 * MS);
        for (TrackedLease known : List.copyOf(leases)) {
            if (known.isHeld(time.nanoTime()) && holdOf(known.lease).state() == Hold.State.HELD) {
                release(known);
            }
        }
        advance(20 * MS);
        waits.forEach(wait -> wait.future.cancel(true));
        advance(6_000 * MS);
        for (TrackedLease known : leases) {
            String who = known.lease + " of client " + known.client.number;
            boolean lost = holdOf(known.lease).state() == Hold.State.LOST;
            rule(
                    "C3.2",
                    known.notified == lost,
                    () -> (lost ? "never told of its loss: " : "told of a loss that was none: ") + who);
            // Only a claim's last lease releases it in the store, unless that lease was handed over.
            boolean last = leases.stream()
                    .noneMatch(l ->
                            holdOf(l.lease).claim().equals(holdOf(known.lease).claim())
                                    && l.lease.token() > known.lease.token());
            if (last && (lost || known.released)) {
                rule(
                        "C7.4",
                        sent.get(known.client.number)
                                .released
                                .containsKey(holdOf(known.lease).claim().owner()),
                        () -> "never released in the store: " + who);
            }
        }
        for (RequestLog calls : sent) {
            calls.unknown.forEach((owner, at) -> {
                List<Long> released = calls.released.getOrDefault(owner, List.of());
                rule("C7.1", !released.isEmpty(), () -> "never undone: an acquire without an answer");
                if (calls.acknowledged.contains(owner)) {
                    rule(
                            "C7.2",
                            released.get(released.size() - 1) - released.get(0) >= LEASE.toNanos() - 10 * MS,
                            () -> "undone, and not once more a lease later: an acquire that may still arrive");
                }
            });
        }
        for (String name : names) {
            rule("C7.4", store.holder(name).isEmpty(), () -> "somebody still holds " + name + " in the store");
        }
        return broken;
    }

    /** Coverage counts of a simulation. */
    public record Reached(int leases, int losses, int handOvers, int turns) {
        public Reached plus(Reached more) {
            return new Reached(
                    leases + more.leases, losses + more.losses, handOvers + more.handOvers, turns + more.turns);
        }
    }

    public Reached reached() {
        int losses = (int) leases.stream()
                .filter(l -> holdOf(l.lease).state() == Hold.State.LOST)
                .count();
        int claims = (int) leases.stream()
                .map(l -> holdOf(l.lease).claim().owner())
                .distinct()
                .count();
        return new Reached(leases.size(), losses, adoptions, leases.size() - claims);
    }
}
