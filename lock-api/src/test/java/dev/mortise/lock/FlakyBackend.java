package dev.mortise.lock;

import dev.mortise.lock.spi.Attempt;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.Guarantees;
import dev.mortise.lock.spi.Holder;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.Renewal;
import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.CopyOnWriteArrayList;
import org.jspecify.annotations.Nullable;

/** An in-memory store that fails on demand, and records its acquires. */
public final class FlakyBackend implements LockBackend {
    public final InMemoryBackend memory;
    public final List<Duration> patiences = new CopyOnWriteArrayList<>();
    public volatile @Nullable LockStoreException failure;

    /** Whether a failing acquire takes effect first. */
    public volatile boolean losesResponses;

    /** Whether an acquire sleeps through its patience without noticing anything, as in a store's queue. */
    public volatile boolean blocks;

    public volatile boolean closed;

    public FlakyBackend(InMemoryBackend memory) {
        this.memory = memory;
    }

    public LockStoreException goDown() {
        LockStoreException down = LockStoreException.transientFailure("flaky", "no response", "start it", true, null);
        failure = down;
        return down;
    }

    private void failIfDown() {
        LockStoreException thrown = failure;
        if (thrown != null) {
            throw thrown;
        }
    }

    @Override
    public Guarantees guarantees() {
        return memory.guarantees();
    }

    @Override
    public Attempt acquire(Claim claim, Duration patience) throws InterruptedException {
        patiences.add(patience);
        if (blocks) {
            Thread.sleep(patience.toMillis());
        }
        if (!losesResponses) {
            failIfDown();
        }
        Attempt attempt = memory.acquire(claim, patience);
        failIfDown();
        return attempt;
    }

    @Override
    public Renewal renew(Collection<Grant> grants) {
        failIfDown();
        return memory.renew(grants);
    }

    @Override
    public boolean release(Claim claim) {
        failIfDown();
        return memory.release(claim);
    }

    @Override
    public Optional<Grant> adopt(Grant held, Claim heir) {
        failIfDown();
        return memory.adopt(held, heir);
    }

    @Override
    public OptionalLong advance(Claim by, long from, long to) {
        failIfDown();
        return memory.advance(by, from, to);
    }

    @Override
    public Optional<Holder> holder(String name) {
        failIfDown();
        return memory.holder(name);
    }

    @Override
    public void close() {
        closed = true;
    }
}
