package dev.mortise.lock.zookeeper;

import dev.mortise.lock.Holds;
import dev.mortise.lock.Holds.Hold;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.Renewal;
import dev.mortise.lock.spi.StoreUri;
import dev.mortise.lock.tck.TcpProxy;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;

/**
 * A test client with its own proxy to each server. It acquires, renews and releases locks, either continuously or when
 * a test calls it. It uses the backend as the engine does, and records its holds in {@link Holds}.
 */
final class ProxiedClient implements AutoCloseable {
    static final Duration CALL_TIMEOUT = Duration.ofSeconds(2);

    /** The result of renewing one lease. */
    enum RenewalResult {
        LIVE,
        ENDED,
        UNKNOWN
    }

    final int number;
    final List<TcpProxy> proxies = new ArrayList<>();
    final LockBackend backend;
    private final Holds holds;
    private volatile Thread worker;
    private volatile boolean end;
    private volatile Throwable failure;
    /** The start time of the last acquire that was granted. */
    private volatile long granted = Long.MIN_VALUE;

    ProxiedClient(int number, Holds holds, List<Integer> ports, Map<String, String> options) {
        this.number = number;
        this.holds = holds;
        try {
            for (int port : ports) {
                proxies.add(new TcpProxy(port));
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        backend = open(connectString(), options, CALL_TIMEOUT);
    }

    static LockBackend open(String hosts, Map<String, String> options, Duration callTimeout) {
        return new ZooKeeperProvider()
                .open(
                        StoreUri.parse("zookeeper://" + hosts, options),
                        BackendContext.of(System::nanoTime, callTimeout));
    }

    /** Returns the addresses of this client's proxies. */
    String connectString() {
        return proxies.stream().map(proxy -> "127.0.0.1:" + proxy.port()).collect(Collectors.joining(","));
    }

    /** Silently holds all traffic to and from this server until {@link #heal}. */
    void blackHole(int server) {
        proxies.get(server).requests(TcpProxy.Mode.HOLD);
        proxies.get(server).replies(TcpProxy.Mode.HOLD);
    }

    /** Resets the connections to this server, and refuses new ones. */
    void refuse(int server) {
        proxies.get(server).refuse(true);
        proxies.get(server).cut();
    }

    void heal() {
        proxies.forEach(TcpProxy::heal);
    }

    /** Refuses connections to all other servers. */
    void only(int server) {
        for (int i = 0; i < proxies.size(); i++) {
            if (i != server) {
                refuse(i);
            }
        }
    }

    // Single calls

    Optional<Hold> take(String name, Duration lease, Duration patience) throws InterruptedException {
        return holds.take(backend, Holds.claim(name, lease), patience);
    }

    /** Acquires the lock, and retries for up to a minute. */
    Hold acquireEventually(String name, Duration lease) throws InterruptedException {
        long limit = System.nanoTime() + Duration.ofSeconds(60).toNanos();
        LockStoreException lastFailure = null;
        while (System.nanoTime() - limit < 0) {
            Claim claim = Holds.claim(name, lease);
            try {
                Optional<Hold> hold = holds.take(backend, claim, Duration.ofSeconds(1));
                if (hold.isPresent()) {
                    return hold.get();
                }
            } catch (LockStoreException e) {
                lastFailure = e;
            }
            undoUntilAcknowledged(claim);
        }
        throw new AssertionError("not granted: " + name, lastFailure);
    }

    /** Acquires a lock that must be free. */
    Hold acquireNow(String name, Duration lease) throws InterruptedException {
        return take(name, lease, Duration.ZERO).orElseThrow(() -> new AssertionError("not free: " + name));
    }

    static boolean held(Hold hold) {
        return System.nanoTime() - hold.until < 0;
    }

    /** Records that the holder no longer relies on this hold. */
    static void stop(Hold hold) {
        hold.until = Math.min(hold.until, System.nanoTime());
    }

    /** Renews and records the result. {@code ENDED} also covers a hold whose deadline had already passed. */
    RenewalResult renew(Hold hold) {
        boolean live;
        try {
            live = holds.renew(backend, hold);
        } catch (LockStoreException e) {
            return RenewalResult.UNKNOWN;
        }
        return live ? RenewalResult.LIVE : held(hold) ? RenewalResult.UNKNOWN : RenewalResult.ENDED;
    }

    /** Renews all holds in one call, without recording the results. */
    List<RenewalResult> renew(List<Hold> all) {
        Renewal renewal;
        try {
            renewal = backend.renew(all.stream().map(hold -> hold.grant).toList());
        } catch (LockStoreException e) {
            return all.stream().map(hold -> RenewalResult.UNKNOWN).toList();
        }
        return all.stream()
                .map(hold -> has(renewal.live(), hold)
                        ? RenewalResult.LIVE
                        : has(renewal.ended(), hold) ? RenewalResult.ENDED : RenewalResult.UNKNOWN)
                .toList();
    }

    private static boolean has(List<Grant> grants, Hold hold) {
        return grants.stream().anyMatch(grant -> grant.claim().equals(hold.claim) && grant.token() == hold.token);
    }

    /** Releases the hold, and returns whether it was still live. */
    boolean release(Hold hold) throws InterruptedException {
        try {
            return holds.release(backend, hold);
        } catch (LockStoreException e) {
            undoUntilAcknowledged(hold.claim);
            return false;
        }
    }

    /** Sends one release, and returns whether the store acknowledged it. */
    boolean undo(Claim claim) {
        try {
            backend.release(claim);
            return true;
        } catch (LockStoreException e) {
            return false;
        }
    }

    // Continuous load

    /** Starts a thread that acquires these names at random, and holds each for less or more than one lease. */
    ProxiedClient work(List<String> names, Duration lease) {
        worker = new Thread(
                () -> {
                    try {
                        Random random = new Random(number);
                        while (!end) {
                            take(names.get(random.nextInt(names.size())), lease, random);
                        }
                    } catch (InterruptedException | RuntimeException | AssertionError e) {
                        failure = e;
                    }
                },
                "taker-" + number);
        worker.setDaemon(true);
        worker.start();
        return this;
    }

    private void take(String name, Duration lease, Random random) throws InterruptedException {
        Claim claim = Holds.claim(name, lease);
        long asked = System.nanoTime();
        Optional<Hold> hold;
        try {
            hold = holds.take(backend, claim, Duration.ofMillis(500));
        } catch (LockStoreException e) {
            undoUntilAcknowledged(claim);
            return;
        }
        if (hold.isEmpty()) {
            undoUntilAcknowledged(
                    claim); // The lock was held by another client, or was granted too late to be relied on.
            return;
        }
        granted = asked;
        boolean longer = random.nextInt(3) == 0;
        long nanos = longer ? lease.toNanos() / 3 + random.nextLong(lease.toNanos()) : random.nextLong(50_000_000);
        keep(hold.get(), System.nanoTime() + nanos);
        // Some holds are abandoned, and must expire by themselves.
        if (random.nextInt(8) != 0) {
            release(hold.get());
        }
    }

    /** Renews the hold until the given time, or until it is lost. */
    private void keep(Hold hold, long until) throws InterruptedException {
        long third = hold.claim.lease().toNanos() / 3;
        long next = hold.given + third;
        while (System.nanoTime() - until < 0 && held(hold) && !end) {
            TimeUnit.MILLISECONDS.sleep(2);
            if (System.nanoTime() - next >= 0) {
                RenewalResult answer = renew(hold);
                if (answer == RenewalResult.ENDED) {
                    return;
                }
                next = System.nanoTime() + (answer == RenewalResult.LIVE ? third : 20_000_000);
            }
        }
    }

    /** Retries the release until the store acknowledges it, as the engine does. */
    void undoUntilAcknowledged(Claim claim) throws InterruptedException {
        long limit = System.nanoTime() + Duration.ofSeconds(60).toNanos();
        while (!undo(claim)) {
            TimeUnit.MILLISECONDS.sleep(20);
            if (System.nanoTime() - limit > 0) {
                throw new AssertionError("a release is not acknowledged: " + claim);
            }
        }
    }

    boolean works() {
        return worker != null;
    }

    /** Whether an acquire that started after this moment was granted. */
    boolean grantedSince(long moment) {
        if (failure != null) {
            throw new AssertionError("taker " + number + " failed", failure);
        }
        return granted != Long.MIN_VALUE && granted - moment > 0;
    }

    void stopWorking() throws InterruptedException {
        end = true;
        if (worker != null) {
            worker.join();
        }
        if (failure != null) {
            throw new AssertionError("taker " + number + " failed", failure);
        }
    }

    @Override
    public void close() {
        end = true;
        backend.close();
        proxies.forEach(TcpProxy::close);
    }
}
