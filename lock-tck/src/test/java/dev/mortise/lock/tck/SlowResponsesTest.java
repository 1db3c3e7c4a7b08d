package dev.mortise.lock.tck;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.InMemoryBackend;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.internal.concurrent.Deadline;
import dev.mortise.lock.internal.concurrent.Threads;
import dev.mortise.lock.spi.Attempt;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.Renewal;
import dev.mortise.lock.tck.internal.model.Rule;
import dev.mortise.lock.tck.internal.run.ForwardingBackend;
import dev.mortise.lock.tck.internal.run.RuleResult;
import dev.mortise.lock.tck.internal.run.Settings;
import dev.mortise.lock.tck.testing.Latency;
import java.io.EOFException;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.time.Duration;
import java.util.Collection;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Rule 6.5 finds a timeout that restarts with each request, and accuses no backend that is only slow. */
@Thorough
@Timeout(120)
class SlowResponsesTest {
    /** The requests of one call. */
    private interface Requests {
        void send(String call, SlowStore store, Duration timeout);
    }

    static RuleResult judgeTimeoutPerRequest() throws Exception {
        return judge((_, store, timeout) -> {
            store.request(Deadline.after(timeout));
            store.request(Deadline.after(timeout));
        });
    }

    private static RuleResult judge(Requests requests) throws Exception {
        try (ServerSocket server = new ServerSocket(0, 50, InetAddress.getLoopbackAddress());
                Kit kit = new Kit(new SlowStore(server, requests), Settings.fromSystemProperties(Set.of(Rule.R6_5)))) {
            return kit.judge(Rule.R6_5);
        }
    }

    private static void assertPasses(Requests requests) throws Exception {
        RuleResult result = judge(requests);
        assertThat(result.status()).as(result.message()).isEqualTo(RuleResult.Status.PASSED);
    }

    /** The calls take so long that a busy machine cannot hide them. */
    @ParameterizedTest
    @CsvSource({"acquire, an acquire with zero patience", "renew, a renewal", "release, a release"})
    void theCallWithATimeoutPerRequestIsNamed(String wrong, String named) throws Exception {
        RuleResult result = judge((call, store, timeout) -> {
            for (int i = 0; i < (call.equals(wrong) ? 4 : 1); i++) {
                store.request(Deadline.after(timeout));
            }
        });
        assertThat(result.status()).isEqualTo(RuleResult.Status.FAILED);
        assertThat(result.message()).contains(named + " succeeded after", "StoreCall");
    }

    @Test
    void requestsThatShareADeadlinePass() throws Exception {
        assertPasses((_, store, timeout) -> {
            Deadline deadline = Deadline.after(timeout);
            store.request(deadline);
            store.request(deadline);
        });
    }

    @Test
    void aCallThatIsAlwaysALittleLatePasses() throws Exception {
        assertPasses((_, store, timeout) -> {
            Deadline late = Deadline.after(timeout.plus(timeout.dividedBy(20)));
            store.request(Deadline.after(timeout));
            if (store.delaying) {
                late.pauseUninterruptibly(late.left());
            }
        });
    }

    @Test
    void aThreadThatStallsInTwoRoundsPasses() throws Exception {
        AtomicInteger stalls = new AtomicInteger(2);
        assertPasses((call, store, timeout) -> {
            store.request(Deadline.after(timeout));
            if (store.delaying && call.equals("release") && stalls.getAndDecrement() > 0) {
                Latency.inject(timeout.multipliedBy(2));
            }
        });
    }

    @Test
    void aThreadThatAlwaysStallsBeforeItReportsATimeoutPasses() throws Exception {
        assertPasses((_, store, timeout) -> {
            Deadline deadline = Deadline.after(timeout);
            store.request(deadline);
            if (store.delaying) {
                Latency.inject(timeout);
            }
            store.request(deadline);
        });
    }

    /** The locks are in memory, and each request waits for a socket's response. It injects no other fault. */
    private static final class SlowStore extends ProxiedStore {
        private final InMemoryBackend memory = new InMemoryBackend();
        private final ServerSocket server;
        private final Requests requests;
        private volatile boolean delaying;

        SlowStore(ServerSocket server, Requests requests) throws IOException {
            super("localhost", server.getLocalPort());
            this.server = server;
            this.requests = requests;
            Threads.start("server", this::respond);
        }

        private void respond() {
            try (Socket client = server.accept()) {
                Threads.start("server", this::respond);
                client.getOutputStream().write(client.getInputStream().read());
            } catch (IOException e) {
                // The client has given up, or the test has ended.
            }
        }

        void request(Deadline deadline) {
            try (Socket socket = new Socket(server.getInetAddress(), proxyPort())) {
                socket.setSoTimeout((int) Math.max(1, TimeUnit.NANOSECONDS.toMillis(deadline.left())));
                socket.getOutputStream().write(1);
                if (socket.getInputStream().read() < 0) {
                    throw new EOFException();
                }
            } catch (IOException e) {
                throw LockStoreException.transientFailure("slow store", "no response", "retry", true, e);
            }
        }

        @Override
        protected LockBackend connect(int port, BackendContext context) {
            return new ForwardingBackend(memory) {
                @Override
                public Attempt acquire(Claim claim, Duration patience) {
                    requests.send("acquire", SlowStore.this, context.callTimeout());
                    return memory.acquire(claim, patience);
                }

                @Override
                public Renewal renew(Collection<Grant> grants) {
                    requests.send("renew", SlowStore.this, context.callTimeout());
                    return memory.renew(grants);
                }

                @Override
                public boolean release(Claim claim) {
                    requests.send("release", SlowStore.this, context.callTimeout());
                    return memory.release(claim);
                }
            };
        }

        @Override
        public void evict(String name) {
            memory.evict(name);
        }

        @Override
        public Set<Fault> possible() {
            return Set.of();
        }

        @Override
        public void delayReplies(Duration by) {
            delaying = true;
            super.delayReplies(by);
        }

        @Override
        public void heal() {
            delaying = false;
            super.heal();
        }
    }
}
