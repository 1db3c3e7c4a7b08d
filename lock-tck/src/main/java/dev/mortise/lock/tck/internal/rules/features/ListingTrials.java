package dev.mortise.lock.tck.internal.rules.features;

import static dev.mortise.lock.tck.internal.run.Trial.require;

import dev.mortise.lock.LockClient;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.Holder;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.tck.internal.run.Trial;
import dev.mortise.lock.tck.internal.scenario.Names;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Future;

/** Pages and waiters, for rules 9.8 and 9.9. Each trial returns how many listings it checked. */
public final class ListingTrials {
    /** This many locks exceed the usual page size of a listing. */
    private static final int MANY = 300;

    private static final int NO_LIMIT = 100_000;

    private final Map<String, Grant> held = new ConcurrentHashMap<>();
    private final Trial trial;
    private final LockBackend owner;
    private final LockBackend reader;
    private final String prefix;

    private ListingTrials(Trial trial) {
        this.trial = trial;
        owner = trial.connect();
        reader = trial.connect();
        prefix = trial.newName();
    }

    public static int heldLocks(Trial trial) throws Exception {
        return new ListingTrials(trial).listHeldLocks();
    }

    public static int nothingElse(Trial trial) throws Exception {
        return new ListingTrials(trial).listBesideAWaiter();
    }

    private int listHeldLocks() throws Exception {
        check(prefix, NO_LIMIT);
        check(prefix + "x".repeat(600), NO_LIMIT);
        for (int from = 0; from < MANY; from += 50) {
            int offset = from;
            Trial.inParallel(50, i -> hold(prefix + "n" + (offset + i)));
            renew();
        }
        List<Integer> limits = List.of(1, 7, MANY - 1, Integer.MAX_VALUE);
        for (int limit : limits) {
            check(prefix, limit);
        }
        if (trial.settings().alone()) {
            check("", NO_LIMIT);
        }
        List<Grant> all = List.copyOf(held.values());
        Trial.inParallel(all.size(), i -> owner.release(all.get(i).claim()));
        return limits.size();
    }

    private void hold(String name) throws InterruptedException {
        held.put(name, Trial.acquire(owner, name, trial.longLease()));
    }

    /** Renews the grants that have used a third of their lease. */
    private void renew() {
        List<Grant> due = held.values().stream()
                .filter(grant ->
                        System.nanoTime() - grant.since() > grant.lease().toNanos() / 3)
                .toList();
        if (!due.isEmpty()) {
            owner.renew(due).live().forEach(grant -> held.put(grant.name(), grant));
        }
    }

    private void check(String start, int limit) {
        renew();
        Map<String, Holder> listed = reader.holders(start, limit);
        String call = "the listing of " + Names.show(start) + " with the limit " + limit;
        require(listed.size() <= limit, call + " has " + listed.size() + " entries");
        listed.forEach((name, holder) -> {
            Grant grant = held.get(name);
            require(
                    name.startsWith(start) && (grant != null || !name.startsWith(prefix)),
                    call + " includes " + Names.show(name));
            if (grant != null) {
                require(
                        holder.owner().equals(grant.claim().owner()) && holder.token() == grant.token(),
                        call + " shows " + holder + " instead of "
                                + grant.claim().owner() + " token " + grant.token());
            }
        });
        if (listed.size() < limit) {
            held.forEach((name, grant) -> require(
                    !name.startsWith(start) || listed.containsKey(name) || Trial.overdue(grant),
                    call + " lacks the held lock " + Names.show(name)));
        }
    }

    private int listBesideAWaiter() throws Exception {
        owner.release(
                Trial.acquire(owner, prefix + "b-released", trial.longLease()).claim());
        String name = prefix + "d-held";
        hold(name);
        LockClient waiting = trial.client(trial.connect(), trial.longLease());
        Future<Void> waiter = trial.startWaiter(waiting, name);
        trial.pause(0.1);
        Set<String> names = reader.holders(prefix, NO_LIMIT).keySet();
        require(Set.of(name).containsAll(names), "one lock is held, but the listing has " + names);
        // Unlisted entries must not count toward the limit either.
        check(prefix, 1);
        held.values().forEach(grant -> owner.release(grant.claim()));
        Trial.await(waiter, trial.recovery(waiting), "a wait for a released lock");
        return 2;
    }
}
