package dev.mortise.lock.tck;

import dev.mortise.lock.InMemoryBackend;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.internal.concurrent.Threads;
import dev.mortise.lock.spi.Attempt;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.Guarantees;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.Renewal;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/** A model for chapter 8: locks in memory, where each call first needs a round trip to an echo server. */
final class RoutineStore implements Store, Faults {
    private final InMemoryBackend memory = new InMemoryBackend();
    private final ServerSocket echo = new ServerSocket(0, 50, InetAddress.getLoopbackAddress());
    private final TcpProxy proxy = new TcpProxy(echo.getLocalPort());
    private final Map<String, AtomicInteger> acquires = new ConcurrentHashMap<>();
    private final Map<String, Semaphore> releases = new ConcurrentHashMap<>();
    private final @Nullable Wrong wrong;
    private volatile boolean down;

    RoutineStore(@Nullable Wrong wrong) throws IOException {
        this.wrong = wrong;
        Threads.start("echo", this::serve);
    }

    private void serve() {
        try (Socket socket = echo.accept()) {
            Threads.start("echo", this::serve);
            socket.getInputStream().transferTo(socket.getOutputStream());
        } catch (IOException e) { // The client or the store was closed.
        }
    }

    @Override
    public LockBackend connect() {
        return new Client();
    }

    @Override
    public void evict(String name) {
        memory.evict(name);
    }

    @Override
    public Optional<Faults> faults() {
        return Optional.of(this);
    }

    @Override
    public void delayReplies(Duration by) {
        proxy.delayReplies(by);
    }

    @Override
    public BooleanSupplier loseReply() {
        return proxy.loseReplyTo(request -> true);
    }

    @Override
    public void heal() {
        proxy.heal();
    }

    @Override
    public Set<Fault> possible() {
        return Set.of(Fault.SERVER_KILLED);
    }

    @Override
    public AutoCloseable begin(Fault fault) {
        down = true;
        return () -> down = false;
    }

    @Override
    public Collection<TcpProxy> clientProxies() {
        return List.of(proxy);
    }

    @Override
    public int restartableMembers() {
        return 3;
    }

    @Override
    public void restartMember(int member) {
        if (wrong == Wrong.NEVER_REJOINS && member == 1) {
            acquires.keySet().forEach(memory::evict);
        }
    }

    @Override
    public void close() throws IOException {
        proxy.close();
        echo.close();
    }

    private final class Client implements LockBackend {
        private Socket socket = new Socket();

        private synchronized void roundTrip() {
            for (int i = 0; !down && i < (wrong == Wrong.TRUSTS_IDLE_CONNECTIONS ? 1 : 5); i++) {
                if (echoes()) {
                    return;
                }
                if (wrong != Wrong.KEEPS_SILENT_CONNECTION) {
                    close();
                }
            }
            throw wrong == Wrong.OUTAGE_IS_PERMANENT
                    ? LockStoreException.permanentFailure("model", "no response", "retry", false, null)
                    : LockStoreException.transientFailure("model", "no response", "retry", false, null);
        }

        private boolean echoes() {
            try {
                if (!socket.isConnected() || socket.isClosed()) {
                    socket = new Socket(InetAddress.getLoopbackAddress(), proxy.port());
                    socket.setSoTimeout(300);
                }
                socket.getOutputStream().write(1);
                return socket.getInputStream().read() == 1;
            } catch (IOException e) {
                return false;
            }
        }

        @Override
        public Guarantees guarantees() {
            return memory.guarantees();
        }

        @Override
        public Attempt acquire(Claim claim, Duration patience) throws InterruptedException {
            AtomicInteger rivals = acquires.computeIfAbsent(claim.name(), name -> new AtomicInteger());
            rivals.incrementAndGet();
            roundTrip();
            if (wrong == Wrong.CONFLICT_IS_HELD && rivals.get() > 1) {
                return Attempt.held(Duration.ofMillis(1));
            }
            Attempt attempt = memory.acquire(claim, patience);
            if (wrong == Wrong.TRUSTS_NOTIFICATIONS && attempt.grant().isEmpty()) {
                notifications(claim).tryAcquire(patience.toNanos(), TimeUnit.NANOSECONDS);
            }
            return attempt;
        }

        private Semaphore notifications(Claim claim) {
            return releases.computeIfAbsent(claim.name(), name -> new Semaphore(0));
        }

        @Override
        public Renewal renew(Collection<Grant> grants) {
            for (int i = 0; i < (wrong == Wrong.RENEWS_ONE_BY_ONE ? grants.size() : 1); i++) {
                roundTrip();
            }
            return memory.renew(grants);
        }

        @Override
        public boolean release(Claim claim) {
            roundTrip();
            boolean live = memory.release(claim);
            notifications(claim).release();
            return live;
        }

        @Override
        public synchronized void close() {
            try {
                socket.close();
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        }
    }
}
