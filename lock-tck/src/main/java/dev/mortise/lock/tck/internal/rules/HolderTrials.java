package dev.mortise.lock.tck.internal.rules;

import static dev.mortise.lock.tck.internal.rules.Trial.require;

import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.Holder;
import dev.mortise.lock.spi.LockBackend;
import java.util.List;
import java.util.Optional;

/** Rule 9.15: {@link LockBackend#holder} directly after each kind of write. */
final class HolderTrials {
    private static final int ROUNDS = 10;

    private HolderTrials() {}

    static int acknowledgedWrites(Trial trial) throws Exception {
        List<LockBackend> clients = List.of(trial.connect(), trial.connect());
        requireImplemented(trial, clients.get(0));
        String name = trial.newName();
        for (int round = 0; round < ROUNDS; round++) {
            LockBackend one = clients.get(round % 2);
            LockBackend other = clients.get(1 - round % 2);
            Grant first = Trial.acquire(one, name, trial.longLease());
            requireShown(clients, first, "an acquire");
            Grant detached = adopt(one, first, trial.claim(name));
            one.detached(detached);
            requireShown(clients, detached, "a detach");
            Grant heir = adopt(other, detached, trial.claim(name));
            requireShown(clients, heir, "an adopt");
            other.release(heir.claim());
            require(
                    clients.stream().allMatch(client -> client.holder(name).isEmpty()),
                    "holder showed a released claim");
        }
        return ROUNDS;
    }

    /** The default implementation never shows a holder. One that lags shows it later. */
    private static void requireImplemented(Trial trial, LockBackend backend) throws Exception {
        Grant sample = Trial.acquire(backend, trial.newName(), trial.longLease());
        try {
            for (int tries = 0; backend.holder(sample.name()).isEmpty(); tries++) {
                if (tries == 10) {
                    throw new Trial.Untestable("holder() is not implemented");
                }
                trial.pause(0.1);
            }
        } finally {
            backend.release(sample.claim());
        }
    }

    private static Grant adopt(LockBackend backend, Grant held, Claim heir) {
        return backend.adopt(held, heir).orElseThrow(() -> new AssertionError("a live claim could not be adopted"));
    }

    private static void requireShown(List<LockBackend> clients, Grant grant, String write) {
        for (LockBackend client : clients) {
            Optional<Holder> shown = client.holder(grant.name());
            if (shown.filter(h -> h.owner().equals(grant.owner()) && h.token() == grant.token())
                    .isEmpty()) {
                if (Trial.overdue(grant)) {
                    throw Trial.unconfirmed("a read of the holder");
                }
                throw new AssertionError("after " + write + " by " + grant.owner() + " with token " + grant.token()
                        + ", holder showed " + shown.map(Holder::toString).orElse("no claim"));
            }
        }
    }
}
