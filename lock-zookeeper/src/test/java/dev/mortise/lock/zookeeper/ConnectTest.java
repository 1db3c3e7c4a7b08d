package dev.mortise.lock.zookeeper;

import static java.time.Duration.ofMillis;
import static java.time.Duration.ofSeconds;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.LockClient;
import dev.mortise.lock.QuietLog;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.StoreUri;
import dev.mortise.lock.tck.TcpProxy;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.stream.Collectors;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Connects with the default call timeout, to hosts that are distant, dead or silent. */
@Thorough
@ExtendWith(QuietLog.class)
class ConnectTest {
    @AutoClose
    private static final ZooKeeperServer SERVER = new ZooKeeperServer();

    private final List<TcpProxy> hosts = new ArrayList<>();

    @BeforeAll
    static void loadTheClasses() {
        LockClient.connect("zookeeper://" + SERVER.connectString() + "?call-timeout=7s")
                .close();
    }

    @AfterEach
    void close() {
        hosts.forEach(TcpProxy::close);
    }

    private String uri(int count) throws IOException {
        while (hosts.size() < count) {
            hosts.add(new TcpProxy(SERVER.port()));
        }
        return hosts.stream()
                .map(host -> "127.0.0.1:" + host.port())
                .collect(Collectors.joining(",", "zookeeper://", ""));
    }

    /** Unlike {@link LockClient#connect}, this makes one attempt. */
    private static LockBackend open(String uri) {
        return new ZooKeeperProvider()
                .open(StoreUri.parse(uri, Map.of()), BackendContext.of(System::nanoTime, ofSeconds(3)));
    }

    @ParameterizedTest
    @CsvSource({"3, 400, 1000, 1000", "5, 230, 1000, 1000", "1, 250, 200, 1500"})
    void onlyAHandshakeBeyondTheShortestLeaseRaisesIt(
            int count, long delayMillis, long askedMillis, long shortestMillis) throws Exception {
        String uri = uri(count) + "?shortest-lease=" + askedMillis + "ms";
        hosts.forEach(host -> host.delayReplies(ofMillis(delayMillis)));
        try (LockClient client = LockClient.builder(open(uri)).build()) {
            assertThat(client.guarantees().shortestLease()).hasMillis(shortestMillis);
            assertThat(client.lock(UUID.randomUUID().toString()).tryRun(ofSeconds(30), lease -> {}))
                    .isTrue();
        }
    }

    /** A client starts at a random host, so each case connects several times. */
    @ParameterizedTest
    @CsvSource({"2, true", "3, true", "5, true", "3, false", "5, false"})
    void deadOrSilentHostsCostNeitherTheConnectNorTheShortestLease(int count, boolean silent) throws Exception {
        String uri = uri(count);
        hosts.subList(0, count / 2).forEach(silent ? host -> host.requests(TcpProxy.Mode.DROP) : TcpProxy::close);
        for (int i = 0; i < 8; i++) {
            try (LockBackend backend = open(uri)) {
                assertThat(backend.guarantees().shortestLease()).hasSeconds(1);
            }
        }
    }

    @Test
    void sessionsThatOpenLaterAreClosed() throws Exception {
        String uri = uri(3) + "?shortest-lease=30s";
        hosts.forEach(host -> host.delayReplies(ofMillis(700)));
        open(uri).close();
        // The one connection is that of the query.
        await().until(() -> SERVER.metrics().get("num_alive_connections").equals("1"));
    }

    @ParameterizedTest
    @CsvSource({"15001, 0", "15000, 4000", "10001, 4000", "10000, 15000"})
    void aLongCallTimeoutRaisesTheShortestLeaseOnlyLate(long leftMillis, long expectedMillis) {
        assertThat(Probe.leastMillis(ofSeconds(30), ofMillis(leftMillis).toNanos()))
                .isEqualTo(expectedMillis);
    }
}
