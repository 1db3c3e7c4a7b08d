package dev.mortise.lock.tck;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.mortise.lock.Thorough;
import dev.mortise.lock.tck.internal.model.Delays;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

@Thorough
class TcpProxyTest {
    private final BlockingQueue<String> received = new LinkedBlockingQueue<>();
    private final BlockingQueue<String> ends = new LinkedBlockingQueue<>();
    private ServerSocket server;
    private TcpProxy proxy;

    /** Starts a server that responds to each line with "re " and that line. */
    @BeforeEach
    void start() throws IOException {
        server = new ServerSocket(0, 50, InetAddress.getLoopbackAddress());
        Thread thread = new Thread(() -> {
            while (!server.isClosed()) {
                try {
                    Socket client = server.accept();
                    Thread each = new Thread(() -> serve(client));
                    each.setDaemon(true);
                    each.start();
                } catch (IOException e) {
                    return;
                }
            }
        });
        thread.setDaemon(true);
        thread.start();
        proxy = new TcpProxy(server.getLocalPort());
    }

    private void serve(Socket client) {
        try (client;
                BufferedReader in =
                        new BufferedReader(new InputStreamReader(client.getInputStream(), StandardCharsets.UTF_8));
                PrintStream out = new PrintStream(client.getOutputStream(), true, StandardCharsets.UTF_8)) {
            for (String line = in.readLine(); line != null; line = in.readLine()) {
                received.add(line);
                out.println("re " + line);
            }
            ends.add("end");
        } catch (IOException e) {
            // The proxy reset the connection.
        }
    }

    @AfterEach
    void stop() throws IOException {
        proxy.close();
        server.close();
    }

    private final class Client implements AutoCloseable {
        private final Socket socket = new Socket(InetAddress.getLoopbackAddress(), proxy.port());
        private final BufferedReader in =
                new BufferedReader(new InputStreamReader(socket.getInputStream(), StandardCharsets.UTF_8));
        private final PrintStream out = new PrintStream(socket.getOutputStream(), true, StandardCharsets.UTF_8);

        Client() throws IOException {}

        void send(String line) {
            out.println(line);
        }

        /** Returns the next line, or null if the connection has closed. */
        String read(Duration patience) throws IOException {
            socket.setSoTimeout((int) patience.toMillis());
            return in.readLine();
        }

        String roundTrip(String line) throws IOException {
            send(line);
            return read(Delays.DEFAULT.longest());
        }

        @Override
        public void close() throws IOException {
            socket.close();
        }
    }

    private String nextReceived() throws InterruptedException {
        return received.poll(Delays.DEFAULT.longest().toMillis(), TimeUnit.MILLISECONDS);
    }

    private String nextClose() throws InterruptedException {
        return ends.poll(Delays.DEFAULT.longest().toMillis(), TimeUnit.MILLISECONDS);
    }

    @Test
    void forwardsTraffic() throws Exception {
        try (Client client = new Client()) {
            assertThat(client.roundTrip("a")).isEqualTo("re a");
            assertThat(client.roundTrip("b")).isEqualTo("re b");
        }
    }

    @Test
    void losesAReplyAfterItsEffect() throws Exception {
        try (Client client = new Client();
                Client other = new Client()) {
            BooleanSupplier lost = proxy.loseReplyTo(request -> request.startsWith("two"));
            assertThat(client.roundTrip("one")).isEqualTo("re one");
            assertThat(lost.getAsBoolean()).isFalse();
            client.send("two");
            assertThatThrownBy(() -> {
                        if (client.read(Delays.DEFAULT.longest()) == null) {
                            throw new IOException("end");
                        }
                    })
                    .isInstanceOf(IOException.class)
                    .isNotInstanceOf(SocketTimeoutException.class);
            assertThat(lost.getAsBoolean()).isTrue();
            assertThat(other.roundTrip("two")).isEqualTo("re two");
        }
        assertThat(received).containsExactly("one", "two", "two");
    }

    @Test
    void dropsRequests() throws Exception {
        try (Client client = new Client()) {
            proxy.requests(TcpProxy.Mode.DROP);
            client.send("lost");
            assertThatThrownBy(() -> client.read(Delays.DEFAULT.shortLease()))
                    .isInstanceOf(SocketTimeoutException.class);
            proxy.heal();
            assertThat(client.roundTrip("b")).isEqualTo("re b");
        }
        assertThat(received).containsExactly("b");
    }

    @Test
    void dropsReplies() throws Exception {
        try (Client client = new Client()) {
            proxy.replies(TcpProxy.Mode.DROP);
            client.send("a");
            assertThat(nextReceived()).isEqualTo("a");
            assertThatThrownBy(() -> client.read(Delays.DEFAULT.shortLease()))
                    .isInstanceOf(SocketTimeoutException.class);
            proxy.heal();
            assertThat(client.roundTrip("b")).isEqualTo("re b");
        }
    }

    @Test
    void holdsRequestsOfAClientThatIsGone() throws Exception {
        proxy.requests(TcpProxy.Mode.HOLD);
        try (Client client = new Client()) {
            client.send("late");
            assertThatThrownBy(() -> client.read(Delays.DEFAULT.shortLease()))
                    .isInstanceOf(SocketTimeoutException.class);
        }
        assertThat(received).isEmpty();
        proxy.heal();
        assertThat(nextReceived()).isEqualTo("late");
    }

    @Test
    void delaysReplies() throws Exception {
        try (Client client = new Client()) {
            client.roundTrip("warm");
            proxy.delayReplies(Delays.DEFAULT.shortLease());
            long before = System.nanoTime();
            assertThat(client.roundTrip("a")).isEqualTo("re a");
            assertThat(System.nanoTime() - before)
                    .isGreaterThanOrEqualTo(Delays.DEFAULT.shortLease().toNanos());
        }
    }

    @Test
    void cutsAndRefuses() throws Exception {
        try (Client client = new Client()) {
            client.roundTrip("a");
            proxy.refuse(true);
            assertThat(client.roundTrip("b")).isEqualTo("re b");
            proxy.cut();
            assertThatThrownBy(() -> {
                        if (client.read(Delays.DEFAULT.longest()) == null) {
                            throw new IOException("end");
                        }
                    })
                    .isInstanceOf(IOException.class)
                    .isNotInstanceOf(SocketTimeoutException.class);
        }
        assertThatThrownBy(() -> {
                    try (Client refused = new Client()) {
                        if (refused.roundTrip("c") == null) {
                            throw new IOException("end");
                        }
                    }
                })
                .isInstanceOf(IOException.class)
                .isNotInstanceOf(SocketTimeoutException.class);
        proxy.heal();
        try (Client client = new Client()) {
            assertThat(client.roundTrip("d")).isEqualTo("re d");
        }
    }

    private AutoCloseable begin(Fault fault) {
        return TcpProxy.begin(fault, List.of(proxy));
    }

    /** Asserts that the connection is closed or reset, and does not merely time out. */
    private static void assertBroken(Client client) {
        assertThatThrownBy(() -> {
                    if (client.read(Delays.DEFAULT.longest()) == null) {
                        throw new IOException("end");
                    }
                })
                .isInstanceOf(IOException.class)
                .isNotInstanceOf(SocketTimeoutException.class);
    }

    private static void assertTimesOut(Client client) {
        assertThatThrownBy(() -> client.read(Delays.DEFAULT.shortLease())).isInstanceOf(SocketTimeoutException.class);
    }

    @Test
    void breaksConnectionsOnce() throws Exception {
        try (Client client = new Client()) {
            client.roundTrip("a");
            try (AutoCloseable fault = begin(Fault.CONNECTIONS_BROKEN);
                    Client other = new Client()) {
                assertBroken(client);
                assertThat(other.roundTrip("b")).isEqualTo("re b");
            }
        }
    }

    /** Neither data nor a close gets through, and a connection that lost data is reset when the fault ends. */
    @Test
    void networkGoneDropsDataAndCloses() throws Exception {
        try (Client idle = new Client();
                Client busy = new Client();
                Client leaving = new Client()) {
            idle.roundTrip("1");
            busy.roundTrip("2");
            leaving.roundTrip("3");
            received.clear();
            try (AutoCloseable fault = begin(Fault.NETWORK_GONE)) {
                busy.send("lost");
                leaving.close();
                assertTimesOut(busy);
                try (Client late = new Client()) {
                    late.send("lost too");
                    assertTimesOut(late);
                }
                assertThat(received).isEmpty();
                assertThat(ends).isEmpty();
            }
            assertBroken(busy);
            assertThat(idle.roundTrip("4")).isEqualTo("re 4");
        }
        assertThat(received).contains("4").doesNotContain("lost", "lost too");
    }

    @Test
    void lostRepliesResetTheConnectionAfterwards() throws Exception {
        try (Client idle = new Client();
                Client busy = new Client()) {
            idle.roundTrip("1");
            busy.roundTrip("2");
            received.clear();
            try (AutoCloseable fault = begin(Fault.REPLIES_LOST)) {
                busy.send("a");
                assertThat(nextReceived()).isEqualTo("a");
                assertTimesOut(busy);
            }
            assertBroken(busy);
            assertThat(idle.roundTrip("b")).isEqualTo("re b");
        }
    }

    @Test
    void requestsOfOldConnectionsAreLate() throws Exception {
        try (Client old = new Client();
                Client leaving = new Client()) {
            old.roundTrip("1");
            leaving.roundTrip("2");
            received.clear();
            try (AutoCloseable fault = begin(Fault.REQUESTS_LATE)) {
                old.send("late");
                old.send("and more");
                leaving.send("orphan");
                leaving.close();
                assertBroken(old);
                try (Client young = new Client()) {
                    assertThat(young.roundTrip("a")).isEqualTo("re a");
                    assertThat(nextReceived()).isEqualTo("a");
                }
                assertThat(nextClose()).as("of the young one").isNotNull();
                assertThat(received).isEmpty();
                assertThat(ends).isEmpty();
            }
            assertThat(List.of(nextReceived(), nextReceived(), nextReceived())).containsSubsequence("late", "and more");
            assertThat(nextClose()).as("behind what was late").isNotNull();
            assertThat(nextClose()).as("behind the orphan").isNotNull();
        }
    }

    @Test
    void rejectsFaultThatIsNotANetworkFault() {
        assertThatThrownBy(() -> begin(Fault.SERVER_KILLED))
                .isInstanceOf(IllegalArgumentException.class)
                .hasMessageContaining("fault: SERVER_KILLED");
    }
}
