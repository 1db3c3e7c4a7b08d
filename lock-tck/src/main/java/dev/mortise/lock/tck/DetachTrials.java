package dev.mortise.lock.tck;

import static dev.mortise.lock.tck.Calls.require;

import dev.mortise.lock.LockClient;
import dev.mortise.lock.internal.Threads;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.LockBackend;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;

/** Rules 9.10 to 9.13: claims that have become tickets. Each method returns how many cases it tried. */
final class DetachTrials {
    private static final int TICKETS = 200;

    private DetachTrials() {}

    /** What the client does around the detach. */
    private enum Origin {
        CLOSED("whose client closed"),
        BUSY("whose client renews other leases"),
        SHORTENED("that was adopted for a shorter lease");

        final String text;

        Origin(String text) {
            this.text = text;
        }
    }

    private interface Check {
        void run(Grant ticket, String which) throws Exception;
    }

    static int staysAdoptable(Calls calls) throws Exception {
        LockBackend heir = calls.connect();
        return withTickets(calls, List.of((ticket, which) -> {
            Calls.sleepUntil(ticket.since() + ticket.lease().toNanos() * 3 / 4);
            adopt(calls, heir, ticket, which).ifPresent(grant -> heir.release(grant.claim()));
        }));
    }

    static int endsAfterOneLease(Calls calls) throws Exception {
        LockBackend next = calls.connect();
        Check polled = (ticket, which) -> {
            long latest = calls.latestEnd(ticket.lease());
            Grant grant = calls.acquireBy(latest, next, ticket.name(), which + " blocked the lock after its lease");
            require(Calls.overdue(ticket), which + " freed the lock before the end of its lease");
            next.release(grant.claim());
        };
        // A quarantine may begin only when somebody finds the expired claim.
        Check untouched = (ticket, which) -> {
            long latest = calls.latestEnd(ticket.lease());
            Calls.sleepUntil(latest);
            String failure = which + " blocked the first acquire after its lease";
            next.release(calls.acquireBy(latest, next, ticket.name(), failure).claim());
        };
        return withTickets(calls, List.of(polled, untouched));
    }

    /** Runs every check on a ticket of every origin, all at once. */
    private static int withTickets(Calls calls, List<Check> checks) throws Exception {
        List<Parallel.Task> tasks = new ArrayList<>();
        for (Check check : checks) {
            for (Origin origin : Origin.values()) {
                LockBackend backend = calls.connect();
                tasks.add(() -> check.run(ticket(calls, backend, origin), "a detached claim " + origin.text));
            }
        }
        Parallel.run(tasks);
        return tasks.size();
    }

    private static Grant ticket(Calls calls, LockBackend backend, Origin origin) throws Exception {
        String name = calls.trial().newName();
        Duration lease = calls.shortLease();
        if (origin == Origin.SHORTENED) {
            Grant held = renewed(backend, Calls.acquire(backend, name, calls.longLease()));
            Grant shorter = backend.adopt(held, Calls.claim(name, lease))
                    .orElseThrow(() -> new AssertionError("a client could not adopt its own live claim"));
            backend.detached(shorter);
            return shorter;
        }
        if (origin == Origin.BUSY) {
            keepRenewing(calls, backend, Calls.acquire(backend, calls.trial().newName(), lease));
        }
        Grant ticket = detach(backend, Calls.acquire(backend, name, lease));
        if (origin == Origin.BUSY) {
            keepRenewing(calls, backend, Calls.acquire(backend, calls.trial().newName(), lease));
        } else {
            backend.close();
        }
        return ticket;
    }

    private static void keepRenewing(Calls calls, LockBackend backend, Grant grant) {
        CountDownLatch done = new CountDownLatch(1);
        FutureTask<Boolean> renewing = new FutureTask<>(() -> {
            Grant last = grant;
            while (!done.await(grant.lease().toNanos() / 5, TimeUnit.NANOSECONDS)) {
                last = backend.renew(List.of(last)).live().stream().findAny().orElse(last);
            }
            return backend.release(grant.claim());
        });
        Thread thread = Threads.start("lock-tck", renewing);
        calls.trial().closeLater(() -> {
            done.countDown();
            thread.join();
        });
    }

    static int manyTickets(Calls calls) throws Exception {
        LockBackend backend = calls.connect();
        Queue<Grant> tickets = new ConcurrentLinkedQueue<>();
        Calls.inParallel(
                TICKETS,
                i -> tickets.add(
                        detach(backend, Calls.acquire(backend, calls.trial().newName(), calls.longLease()))));
        Grant own = renewed(backend, Calls.acquire(backend, calls.trial().newName(), calls.longLease()));
        require(backend.release(own.claim()) || Calls.overdue(own), "a client with many tickets lost a new claim");
        LockBackend heir = calls.connect();
        Calls.inParallel(
                TICKETS,
                i -> adopt(calls, heir, tickets.remove(), "one of many detached claims")
                        .ifPresent(grant -> heir.release(grant.claim())));
        return TICKETS;
    }

    static int waiterFollowsHeir(Calls calls) throws Exception {
        LockBackend backend = calls.connect();
        LockBackend heir = calls.connect();
        LockClient waiting = calls.client(calls.connect(), calls.longLease());
        for (boolean waitsFirst : List.of(true, false)) {
            Grant held = Calls.acquire(backend, calls.trial().newName(), calls.longLease());
            Grant early = waitsFirst ? held : detach(backend, held);
            Future<Void> waiter = calls.trial().startWaiter(waiting, held.name());
            calls.trial().pause(0.2);
            Grant ticket = waitsFirst ? detach(backend, held) : early;
            calls.trial().pause(0.1);
            Optional<Grant> adopted = adopt(calls, heir, ticket, "a detached claim with a waiter");
            calls.trial().pause(0.1);
            if (adopted.isPresent()) {
                require(!waiter.isDone() || Calls.overdue(adopted.get()), "a wait ended while the heir held the lock");
                heir.release(adopted.get().claim());
            }
            Trial.await(waiter, calls.trial().seconds(10), "a wait after the heir's release");
        }
        return 2;
    }

    /** Empty only if the ticket's lease is over. */
    private static Optional<Grant> adopt(Calls calls, LockBackend heir, Grant ticket, String which) {
        Optional<Grant> adopted = heir.adopt(ticket, calls.claim(ticket.name()));
        require(adopted.isPresent() || Calls.overdue(ticket), which + " could not be adopted within its lease");
        return adopted;
    }

    private static Grant detach(LockBackend backend, Grant grant) {
        Grant ticket = renewed(backend, grant);
        backend.detached(ticket);
        return ticket;
    }

    private static Grant renewed(LockBackend backend, Grant grant) {
        return backend.renew(List.of(grant)).live().stream()
                .findAny()
                .orElseThrow(() -> Calls.unconfirmed("a renewal"));
    }
}
