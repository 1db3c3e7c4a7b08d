package dev.mortise.lock.tck;

import static dev.mortise.lock.tck.Calls.require;

import dev.mortise.lock.LockClient;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.Holder;
import dev.mortise.lock.spi.LockBackend;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Future;

/** Rules 9.8 and 9.9. Each trial returns how many listings it checked. */
final class ListingTrials {
    /** More than one page of the usual sizes. */
    private static final int MANY = 300;

    private static final int NO_LIMIT = 100_000;

    /** Each is a name and a prefix: wildcards, escapes, separators, case, and names that start other names. */
    private static final List<String> ENDS = List.of(
            "a",
            "A",
            "ab",
            "a/",
            "a/b",
            "a%",
            "a%b",
            "a%25",
            "a_",
            "a*",
            "a?",
            "a[",
            "a[b]",
            "a\\",
            "a\\b",
            "a!",
            "a ",
            "a}",
            "a{b}",
            "a:",
            "a'",
            "a.",
            "a\u0000",
            "\u00e9",
            "\u00e9a",
            "\u00c9",
            "e",
            "\uffff",
            "\uffffa",
            "\ud83d\udd12",
            "\ud83d\udd13");

    private final Map<String, Grant> held = new ConcurrentHashMap<>();
    private final Calls calls;
    private final LockBackend owner;
    private final LockBackend reader;
    private final String prefix;

    private ListingTrials(Calls calls) {
        this.calls = calls;
        owner = calls.connect();
        reader = calls.connect();
        prefix = calls.trial().newName();
    }

    static int heldLocks(Calls calls) throws Exception {
        return new ListingTrials(calls).heldLocks();
    }

    static int nothingElse(Calls calls) throws Exception {
        return new ListingTrials(calls).nothingElse();
    }

    private int heldLocks() throws Exception {
        check(prefix, NO_LIMIT);
        Calls.inParallel(ENDS.size(), i -> hold(prefix + ENDS.get(i)));
        hold(prefix + "x".repeat(512 - prefix.length()));
        for (String end : ENDS) {
            check(prefix + end, NO_LIMIT);
        }
        check(prefix + "x".repeat(400), NO_LIMIT);
        check(prefix + "x".repeat(600), NO_LIMIT);
        for (int from = 0; from < MANY; from += 50) {
            int offset = from;
            Calls.inParallel(50, i -> hold(prefix + "n" + (offset + i)));
            renew();
        }
        List<Integer> limits = List.of(1, 7, MANY - 1, Integer.MAX_VALUE);
        for (int limit : limits) {
            check(prefix, limit);
        }
        check(prefix + "\u00e9", 2);
        if (calls.settings().alone()) {
            check("", NO_LIMIT);
        }
        List<Grant> all = List.copyOf(held.values());
        Calls.inParallel(all.size(), i -> owner.release(all.get(i).claim()));
        return ENDS.size() + limits.size() + 4;
    }

    private void hold(String name) throws InterruptedException {
        held.put(name, Calls.acquire(owner, name, calls.longLease()));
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
                    !name.startsWith(start) || listed.containsKey(name) || Calls.overdue(grant),
                    call + " lacks the held lock " + Names.show(name)));
        }
    }

    private int nothingElse() throws Exception {
        Grant expiring = Calls.acquire(
                owner, prefix + "a-expired", calls.settings().delays().shortLease(calls.guarantees(), 1));
        long expired = calls.latestEnd(expiring.lease());
        owner.release(
                Calls.acquire(owner, prefix + "b-released", calls.longLease()).claim());
        if (calls.guarantees().marks() && ForwardingBackend.overrides(owner, "advance")) {
            owner.advance(calls.claim(prefix + "c-mark"), 0, 5);
        }
        String name = prefix + "d-held";
        hold(name);
        LockClient waiting = calls.client(calls.connect(), calls.longLease());
        Future<Void> waiter = calls.trial().startWaiter(waiting, name);
        while (System.nanoTime() - expired < 0) {
            renew();
            calls.trial().pause(0.05);
        }
        Set<String> names = reader.holders(prefix, NO_LIMIT).keySet();
        require(Set.of(name).containsAll(names), "one lock is held, but the listing has " + names);
        // What is not listed must not use up the limit either.
        check(prefix, 1);
        held.values().forEach(grant -> owner.release(grant.claim()));
        Trial.await(waiter, calls.trial().recovery(waiting), "a wait for a released lock");
        return 2;
    }
}
