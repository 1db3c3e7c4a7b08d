package dev.mortise.lock.tck.internal.scenario;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.internal.concurrent.Threads;
import dev.mortise.lock.spi.Attempt;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.Renewal;
import dev.mortise.lock.tck.internal.model.Clock;
import dev.mortise.lock.tck.internal.model.Event;
import dev.mortise.lock.tck.internal.model.Event.Op;
import dev.mortise.lock.tck.internal.model.Event.Outcome;
import dev.mortise.lock.tck.internal.model.History;
import dev.mortise.lock.tck.internal.model.Resource;
import dev.mortise.lock.tck.internal.model.Rule;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Queue;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.Phaser;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BooleanSupplier;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** Makes a scenario's calls for locks, remembers their claims and grants, and records each call in the history. */
final class Caller {
    private final List<LockBackend> clients;
    private final Clock clock;
    private final History history;
    private final Observer observer;
    private final Duration lease;
    private final Queue<String> similarOwners;
    private final String ownerStart = UUID.randomUUID().toString().substring(0, 8);
    private final boolean outlivesClient;
    private final Supplier<Resource> resource;
    private final AtomicInteger attempts = new AtomicInteger();
    private final Map<String, Resource> resources = new HashMap<>();

    /** The attempts by client and name, oldest first. {@code granted} has each name's grants in response order. */
    private final Map<String, List<ClaimAttempt>> tries = new LinkedHashMap<>();

    private final Map<String, List<ClaimAttempt>> granted = new HashMap<>();
    private final Map<String, Heir> heirs = new HashMap<>();

    /** The delay that the responses have now. */
    long late;

    /** The cut of the current step. */
    @Nullable
    Cut cut;

    /** An attempt, with the latest grant that the backend returned for it. */
    static final class ClaimAttempt {
        final int number;
        final int client;
        Claim claim;

        @Nullable
        Grant grant;

        boolean released;
        boolean unanswered;
        boolean detached;

        ClaimAttempt(int number, int client, Claim claim) {
            this.number = number;
            this.client = client;
            this.claim = claim;
        }
    }

    private record Heir(ClaimAttempt former, Grant held, ClaimAttempt heir) {}

    /** The first attempts get {@code similarOwners} as the endings of their owner ids. */
    Caller(Observer observer, Duration lease, List<String> similarOwners, Supplier<Resource> resource) {
        this.observer = observer;
        this.lease = lease;
        this.similarOwners = new ArrayDeque<>(similarOwners);
        this.resource = resource;
        clients = observer.clients();
        clock = observer.clock();
        history = observer.history();
        outlivesClient = clients.get(0).guarantees().outlivesClient();
    }

    /** Makes the step's call, if it is one for a lock. A new claim gets a lease of this length. */
    void play(Step step, String name, Duration length) {
        int client = step.client();
        switch (step.kind()) {
            case ACQUIRE, ACQUIRE_LONG -> acquire(attempt(client, name, length));
            case HAND_OFF -> last(tries(client, name), 0).ifPresent(this::handOff);
            case DETACH ->
                last(grants(client, name), 0)
                        .filter(t -> outlivesClient && !t.released)
                        .ifPresent(this::detach);
            case AGAIN ->
                last(tries(client, name), 0)
                        .filter(t -> (t.grant != null || t.unanswered) && !t.released)
                        .ifPresent(this::again);
            case RENEW -> last(grants(client, name), step.amount()).ifPresent(t -> renew(client, List.of(t)));
            case RENEW_ALL -> renewAll(client);
            case RELEASE -> last(tries(client, name), step.amount()).ifPresent(this::release);
            case FOREIGN_RELEASE -> foreignRelease(client, name);
            case FOREIGN_RENEW -> last(granted(name), 0).ifPresent(t -> foreignRenew(client, t));
            case FOREIGN_ADOPT -> last(granted(name), 0).ifPresent(t -> foreignAdopt(client, t.grant));
            case ADOPT, ADOPT_LONG -> last(granted(name), 0).ifPresent(t -> adopt(client, t, t.grant, length));
            case ADOPT_AGAIN -> {
                Heir heir = heirs.get(name);
                if (heir != null && !heir.heir.released && !heir.heir.detached) {
                    adopt(heir);
                }
            }
            case ADOPT_SECOND -> {
                Heir heir = heirs.get(name);
                if (heir != null) {
                    adopt(client, heir.former, heir.held, length);
                }
            }
            case RACE -> race(name);
            case READ -> last(grants(client, name), 0).ifPresent(t -> access(t, Op.READ));
            case WRITE -> last(grants(client, name), 0).ifPresent(t -> access(t, Op.WRITE));
            default -> {}
        }
    }

    private List<ClaimAttempt> tries(int client, String name) {
        return tries.computeIfAbsent(client + " " + name, k -> new ArrayList<>());
    }

    private List<ClaimAttempt> grants(int client, String name) {
        return tries(client, name).stream().filter(t -> t.grant != null).toList();
    }

    private List<ClaimAttempt> granted(String name) {
        return granted.computeIfAbsent(name, k -> new ArrayList<>());
    }

    private static Optional<ClaimAttempt> last(List<ClaimAttempt> list, int before) {
        int at = list.size() - 1 - before;
        return at < 0 ? Optional.empty() : Optional.of(list.get(at));
    }

    private static Claim claim(String name, Duration length) {
        return Claim.of(name, Names.newOwner(), length);
    }

    ClaimAttempt attempt(int client, String name, Duration length) {
        String ending = similarOwners.poll();
        Claim claim = ending == null ? claim(name, length) : Claim.of(name, ownerStart + ending, length);
        ClaimAttempt made = new ClaimAttempt(attempts.getAndIncrement(), client, claim);
        observer.attempts().put(claim.owner(), made.number);
        return made;
    }

    void acquire(ClaimAttempt made) {
        tries(made.client, made.claim.name()).add(made);
        recordAcquire(made, acquireNow(made, Op.ACQUIRE));
    }

    /** One try of a rival, on another thread. {@link #keep} adds it to the scenario. */
    Event tryAsRival(ClaimAttempt rival) {
        rival.claim = claim(rival.claim.name(), rival.claim.lease());
        observer.attempts().put(rival.claim.owner(), rival.number);
        return acquireNow(rival, Op.ACQUIRE);
    }

    void keep(ClaimAttempt rival, Event lastTry) {
        tries(rival.client, rival.claim.name()).add(rival);
        recordAcquire(rival, lastTry);
    }

    private Event acquireNow(ClaimAttempt of, Op op) {
        long invoked = clock.now();
        try {
            return answered(of, op, clients.get(of.client).acquire(of.claim, Duration.ZERO), invoked);
        } catch (RuntimeException | InterruptedException e) {
            of.unanswered = true;
            return unknown(of, op, invoked, e);
        }
    }

    private Event answered(ClaimAttempt of, Op op, Attempt attempt, long invoked) {
        Optional<Grant> grant = attempt.grant();
        Event event = event(of, op, grant.isPresent() ? Outcome.DONE : Outcome.REFUSED, invoked, clock.now())
                .value(attempt.rest().map(Duration::toNanos).orElse(-1L));
        grant.ifPresent(got -> of.grant = got);
        return grant.map(got -> granted(event, got)).orElse(event);
    }

    private void handOff(ClaimAttempt of) {
        ClaimAttempt next = attempt(of.client, of.claim.name(), of.claim.lease());
        List<Attempt> passed = new ArrayList<>();
        Event release =
                release(of, Op.RELEASE, () -> clients.get(of.client).release(of.claim, next.claim, passed::add));
        history.add(release);
        if (!passed.isEmpty() || release.outcome() == Outcome.UNKNOWN) {
            next.unanswered = passed.isEmpty();
            tries(of.client, of.claim.name()).add(next);
            recordAcquire(
                    next,
                    passed.isEmpty()
                            ? event(next, Op.ACQUIRE, Outcome.UNKNOWN, release.invoked(), release.returned())
                            : answered(next, Op.ACQUIRE, passed.get(0), release.invoked()));
        }
    }

    /** The client never uses a ticket's claim again. The store may restart its lease. */
    private void detach(ClaimAttempt of) {
        Grant before = of.grant;
        renew(of.client, List.of(of));
        Grant renewed = of.grant;
        if (renewed == null || renewed.equals(before)) {
            return;
        }
        long invoked = clock.now();
        try {
            clients.get(of.client).detached(renewed);
            history.add(event(of, Op.DETACH, Outcome.DONE, invoked, clock.now()));
            of.detached = true;
            tries(of.client, of.claim.name()).remove(of);
        } catch (RuntimeException e) {
            history.add(unknown(of, Op.DETACH, invoked, e));
            release(of);
        }
    }

    private void recordAcquire(ClaimAttempt of, Event event) {
        if (event.outcome() == Outcome.DONE) {
            granted(of.claim.name()).add(of);
        }
        history.add(event);
    }

    private void again(ClaimAttempt of) {
        // This may give an heir a new claim, after which repeating its adoption has no defined result.
        heirs.values().removeIf(heir -> heir.heir == of);
        Grant before = of.grant;
        Event event = acquireNow(of, Op.AGAIN);
        history.add(event);
        if (event.outcome() == Outcome.DONE && before == null) {
            granted(of.claim.name()).add(of);
        }
        Grant after = of.grant;
        if (event.outcome() == Outcome.DONE && before != null && after != null && before.token() != after.token()) {
            // A new token means a new claim. It has the same owner, so later steps apply to the new claim.
            ClaimAttempt other = new ClaimAttempt(attempts.getAndIncrement(), of.client, of.claim);
            observer.attempts().put(of.claim.owner(), other.number);
            other.grant = after;
            of.grant = before;
            tries(of.client, of.claim.name()).remove(of);
            tries(of.client, of.claim.name()).add(other);
            granted(of.claim.name()).remove(of);
            granted(of.claim.name()).add(other);
            history.add(event.of(other.number).granted(after.token(), after.since(), event.leaseNanos()));
        }
    }

    private void race(String name) {
        List<ClaimAttempt> all = new ArrayList<>();
        for (int client = 0; client < clients.size(); client++) {
            ClaimAttempt made = attempt(client, name, lease);
            all.add(made);
            tries(client, name).add(made);
        }
        // In virtual time there is only one thread.
        Phaser start = new Phaser(clock.isVirtual() ? 1 : all.size());
        Executor threads = clock.isVirtual() ? Runnable::run : task -> Threads.start("lock-tck-race", task);
        Map<ClaimAttempt, CompletableFuture<Event>> calls = new LinkedHashMap<>();
        for (ClaimAttempt each : all) {
            Supplier<Event> call = () -> {
                start.arriveAndAwaitAdvance();
                return acquireNow(each, Op.ACQUIRE);
            };
            calls.put(each, CompletableFuture.supplyAsync(call, threads));
        }
        calls.forEach((each, call) -> recordAcquire(each, call.join()));
    }

    private void renewAll(int client) {
        List<ClaimAttempt> latest = new ArrayList<>();
        tries.forEach((key, list) -> {
            List<ClaimAttempt> grants = list.stream()
                    .filter(t -> t.grant != null && t.client == client)
                    .toList();
            last(grants, 0).ifPresent(latest::add);
        });
        if (!latest.isEmpty()) {
            renew(client, latest);
        }
    }

    private void renew(int client, List<ClaimAttempt> all) {
        List<Grant> grants =
                all.stream().map(each -> Objects.requireNonNull(each.grant)).toList();
        long invoked = clock.now();
        try {
            Renewal renewal = clients.get(client).renew(grants);
            long returned = clock.now();
            for (ClaimAttempt each : all) {
                Predicate<Grant> own = grant -> grant.claim().equals(each.claim);
                Optional<Grant> live = renewal.live().stream().filter(own).findAny();
                Outcome otherwise = renewal.ended().stream().anyMatch(own) ? Outcome.REFUSED : Outcome.UNKNOWN;
                Event event =
                        event(each, renewalOf(each), live.isPresent() ? Outcome.DONE : otherwise, invoked, returned);
                history.add(
                        live.map(grant -> granted(event, grant)).orElse(event).batch(all.size()));
                live.ifPresent(grant -> each.grant = grant);
            }
        } catch (RuntimeException e) {
            all.forEach(each ->
                    history.add(unknown(each, renewalOf(each), invoked, e).batch(all.size())));
        }
    }

    private static Op renewalOf(ClaimAttempt attempt) {
        return attempt.number < 0 ? Op.FOREIGN_RENEW : Op.RENEW;
    }

    private void release(ClaimAttempt of) {
        history.add(release(of, Op.RELEASE, () -> clients.get(of.client).release(of.claim)));
    }

    private void foreignRelease(int client, String name) {
        Claim claim = claim(name, lease);
        history.add(release(
                new ClaimAttempt(-1, client, claim),
                Op.FOREIGN_RELEASE,
                () -> clients.get(client).release(claim)));
    }

    private Event release(ClaimAttempt of, Op op, BooleanSupplier call) {
        long invoked = clock.now();
        // A resent release finds that its first attempt has ended the claim.
        boolean mayBeResent = cut != null
                && !of.released
                && of.grant != null
                && invoked - of.grant.since() < of.grant.lease().toNanos();
        of.released = true;
        try {
            boolean live = call.getAsBoolean() || mayBeResent;
            return event(of, op, live ? Outcome.DONE : Outcome.REFUSED, invoked, clock.now());
        } catch (RuntimeException e) {
            of.unanswered = true;
            return unknown(of, op, invoked, e);
        }
    }

    private void foreignRenew(int client, ClaimAttempt of) {
        Grant grant = of.grant;
        if (grant == null) {
            return;
        }
        // The owner of a refused attempt may be similar to the holder's.
        Claim claim = last(tries(client, grant.name()), 0)
                .filter(refused -> refused.grant == null && !refused.unanswered)
                .map(refused -> refused.claim)
                .orElse(claim(grant.name(), grant.claim().lease()));
        ClaimAttempt foreign = new ClaimAttempt(-1, client, claim);
        foreign.grant = claim.granted(grant.lease(), grant.token(), grant.since());
        renew(client, List.of(foreign));
    }

    private void foreignAdopt(int client, @Nullable Grant held) {
        if (held == null || !outlivesClient) {
            return;
        }
        Grant forged = claim(held.name(), held.claim().lease()).granted(held.lease(), held.token(), held.since());
        try {
            if (clients.get(client).adopt(forged, claim(held.name(), lease)).isPresent()) {
                history.broken(
                        new History.Finding(Rule.R7_3, "an adopt with the holder's token but another owner succeeded"));
            }
        } catch (RuntimeException e) {
            history.unanswered(Op.ADOPT, e);
        }
    }

    private void adopt(int client, ClaimAttempt former, @Nullable Grant held, Duration length) {
        if (held == null || !outlivesClient) {
            return;
        }
        adopt(new Heir(former, held, attempt(client, held.name(), length)));
    }

    private void adopt(Heir heir) {
        ClaimAttempt to = heir.heir;
        long invoked = clock.now();
        try {
            Optional<Grant> grant = clients.get(to.client).adopt(heir.held, to.claim);
            Event event = event(to, Op.ADOPT, grant.isPresent() ? Outcome.DONE : Outcome.REFUSED, invoked, clock.now())
                    .after(heir.former.number);
            if (grant.isPresent()) {
                if (to.grant == null) {
                    tries(to.client, to.claim.name()).add(to);
                    granted(to.claim.name()).add(to);
                    heirs.put(to.claim.name(), heir);
                }
                to.grant = grant.get();
                event = granted(event, grant.get());
            }
            history.add(event);
        } catch (RuntimeException e) {
            to.unanswered = true;
            heirs.put(to.claim.name(), heir);
            history.add(unknown(to, Op.ADOPT, invoked, e).after(heir.former.number));
        }
    }

    private void access(ClaimAttempt of, Op op) {
        Grant grant = of.grant;
        if (grant == null) {
            return;
        }
        Resource accessed = resources.computeIfAbsent(of.claim.name(), n -> resource.get());
        long now = clock.now();
        Event asked = event(of, op, Outcome.REFUSED, now, now).late(0).granted(grant.token(), 0, 0);
        Event event = op == Op.READ ? accessed.read(asked) : accessed.write(asked);
        if (event != null) {
            history.add(event);
        }
    }

    /** The latest grants with the scenario's short lease that have not been released. */
    Stream<Grant> shortGrants() {
        return granted.values().stream()
                .flatMap(List::stream)
                .filter(each -> !each.released && each.claim.lease().equals(lease))
                .flatMap(each -> Stream.ofNullable(each.grant));
    }

    boolean hasShortClaimInDoubt() {
        return tries.values().stream()
                .flatMap(List::stream)
                .anyMatch(each ->
                        each.unanswered && !each.released && each.claim.lease().equals(lease));
    }

    boolean isLatest(Grant grant) {
        return last(granted(grant.name()), 0)
                .filter(latest -> grant.equals(latest.grant))
                .isPresent();
    }

    void releaseAll() {
        Stream.concat(tries.values().stream(), granted.values().stream())
                .flatMap(List::stream)
                .filter(each -> each.unanswered || (each.grant != null && !each.released))
                .distinct()
                .forEach(this::cleanUp);
    }

    private void cleanUp(ClaimAttempt each) {
        try {
            clients.get(each.client).release(each.claim);
        } catch (RuntimeException e) {
            // The claim expires by itself, and its name is not used again.
        }
    }

    private Event event(ClaimAttempt of, Op op, Outcome outcome, long invoked, long returned) {
        return Event.of(of.client, of.number, observer.label(of.claim.name()), op, outcome, invoked, returned)
                .granted(0, 0, of.claim.lease().toNanos())
                .late(late);
    }

    private static Event granted(Event event, Grant grant) {
        return event.granted(grant.token(), grant.since(), grant.lease().toNanos());
    }

    private Event unknown(ClaimAttempt of, Op op, long invoked, Exception thrown) {
        if (!(thrown instanceof LockStoreException)) {
            history.failed(op + " threw " + thrown);
            if (op == Op.RELEASE) {
                history.broken(new History.Finding(Rule.R2_5, "a release threw " + thrown));
            }
        } else {
            history.unanswered(op, thrown);
        }
        // A delayed request can still execute. The rival's own call must not wait for that.
        if (cut != null && of.client != 1) {
            cut.settle();
        }
        return event(of, op, Outcome.UNKNOWN, invoked, clock.now());
    }
}
