package dev.mortise.lock.redis;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.Ports;
import dev.mortise.lock.QuietLog;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.TlsSuite;
import dev.mortise.lock.redis.internal.connection.SlotMap;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.StoreUri;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.assertj.core.api.AbstractStringAssert;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

@Thorough
@ExtendWith(QuietLog.class)
class TlsTest extends TlsSuite {
    @Override
    protected int startServer(String certificate, boolean requiresClientCertificate) {
        int tlsPort = Ports.free();
        stopLater(server(tlsPort, certificate, requiresClientCertificate ? "yes" : "no", "--requirepass", PASSWORD));
        return tlsPort;
    }

    private RedisServer server(int tlsPort, String name, String clients, String... more) {
        List<String> words = new ArrayList<>();
        words.addAll(List.of("--tls-port", String.valueOf(tlsPort), "--tls-auth-clients", clients));
        words.addAll(List.of("--tls-cert-file", certificates.pem(name).toString()));
        words.addAll(List.of("--tls-key-file", certificates.key(name).toString()));
        words.addAll(List.of("--tls-ca-cert-file", ca()));
        words.addAll(List.of(more));
        return new RedisServer(words.toArray(String[]::new));
    }

    @Override
    protected int startPlainServer() {
        return stopLater(new RedisServer()).port();
    }

    @Override
    protected LockBackend open(String address, boolean tls, Map<String, String> options, Duration callTimeout) {
        Map<String, String> all = options("password", PASSWORD);
        all.putAll(options);
        return new RedisProvider()
                .open(StoreUri.parse(advice(tls) + address, all), BackendContext.of(System::nanoTime, callTimeout));
    }

    @Override
    protected String advice(boolean tls) {
        return tls ? "rediss://" : "redis://";
    }

    private static LockBackend openUri(String uri, String... options) {
        return new RedisProvider()
                .open(StoreUri.parse(uri, options(options)), BackendContext.of(System::nanoTime, CALL_TIMEOUT));
    }

    private static AbstractStringAssert<?> refusalAt(String uri, String... options) {
        return refusal(() -> openUri(uri, options).close());
    }

    @Test
    void wrongPasswordOverTlsIsReported() {
        refusalAt("rediss://localhost:" + port, "trust", ca(), "password", "wrong")
                .contains("WRONGPASS", "user and password");
        refusalAt("rediss://localhost:" + port, "trust", ca()).contains("NOAUTH", "user and password");
    }

    /** Starts a Cluster of one node. */
    private RedisServer cluster(int tlsPort, String clients) {
        String bus = String.valueOf(Ports.free());
        RedisServer node = server(
                tlsPort, "server", clients, "--tls-cluster", "yes", "--cluster-enabled", "yes", "--cluster-port", bus);
        node.ask("CLUSTER", "ADDSLOTSRANGE", "0", String.valueOf(SlotMap.SLOTS - 1));
        return node;
    }

    private static void awaitHealthy(RedisServer node) {
        await().until(() -> ((String) node.ask("CLUSTER", "INFO")).contains("cluster_state:ok"));
    }

    /** Gives the server a new certificate for one subject alternative name. */
    private void certify(RedisServer server, String name, String authority) throws Exception {
        Path file = server.folder().resolve("new.crt");
        List<String> words = new ArrayList<>(List.of("openssl", "req", "-x509", "-subj", "/CN=node"));
        words.addAll(List.of("-key", certificates.key("server").toString(), "-out", file.toString()));
        words.addAll(List.of("-CA", certificates.pem(authority).toString()));
        words.addAll(List.of("-CAkey", certificates.key(authority).toString(), "-addext", "subjectAltName=" + name));
        assertThat(new ProcessBuilder(words).start().waitFor()).isZero();
        server.ask("CONFIG", "SET", "tls-cert-file", file.toString());
    }

    /** The seed announces another server, which has the given certificate. */
    @ParameterizedTest
    @CsvSource({
        "DNS:localhost, ca,",
        "IP:127.0.0.1, ca,",
        "DNS:elsewhere.example.com, ca, is for another host",
        "IP:127.0.0.2, ca, is for another host",
        "DNS:localhost, other-ca, not trusted"
    })
    void aNodeAtAnAddressNeedsACertificateForItOrForTheSeed(String name, String authority, String refusal)
            throws Exception {
        int seedPort = Ports.free();
        int nodePort = Ports.free();
        try (RedisServer seed = cluster(seedPort, "no");
                RedisServer node = cluster(nodePort, "no")) {
            certify(node, name, authority);
            seed.ask("CONFIG", "SET", "cluster-announce-ip", "127.0.0.1");
            seed.ask("CONFIG", "SET", "cluster-announce-tls-port", String.valueOf(nodePort));
            String uri = "redis+cluster://127.0.0.1:" + Ports.free() + ",localhost:" + seedPort;
            if (refusal == null) {
                awaitHealthy(node);
                assertLocks(openUri(uri, "tls", "true", "trust", ca()));
                assertThat(node.calls()).containsKey("set");
            } else {
                refusalAt(uri, "tls", "true", "trust", ca()).contains("127.0.0.1:" + nodePort, refusal);
            }
        }
    }

    @Test
    void clustersSpeakTlsToo() throws Exception {
        int own = Ports.free();
        try (RedisServer node = cluster(own, "yes")) {
            awaitHealthy(node);
            String uri = "redis+cluster://localhost:" + own;
            String client = identity("client");
            assertLocks(openUri(uri, "tls", "true", "trust", ca(), "identity", client));
            refusalAt(uri).contains("localhost:" + own, "rediss:// or tls=true");
            refusalAt(uri, "tls", "true", "identity", client).contains("not trusted", "trust=");
        }
    }

    @Test
    void sentinelsSpeakTlsToo() throws Exception {
        int own = Ports.free();
        String[] words = {
            "--tls-port",
            String.valueOf(own),
            "--tls-replication",
            "yes",
            "--tls-auth-clients",
            "no",
            "--tls-cert-file",
            certificates.pem("server").toString(),
            "--tls-key-file",
            certificates.key("server").toString(),
            "--tls-ca-cert-file",
            ca()
        };
        int master = Ports.free();
        RedisServer server = stopLater(server(master, "server", "no", "--requirepass", PASSWORD));
        String watched = "sentinel monitor mymaster 127.0.0.1 " + master + " 1";
        String secret = "sentinel auth-pass mymaster for-servers";
        server.ask("ACL", "SETUSER", "default", ">for-servers");
        try (RedisServer sentinel = RedisServer.sentinel(List.of(watched, secret), words)) {
            String uri = "redis+sentinel://localhost:" + own + "/mymaster";
            assertLocks(openUri(uri, "tls", "true", "trust", ca(), "password", PASSWORD));
            refusalAt(uri, "password", PASSWORD).contains("localhost:" + own, "rediss:// or tls=true");
            refusalAt(uri, "tls", "true", "password", PASSWORD).contains("not trusted", "trust=");
            assertThat(sentinel.port()).isPositive();
            // A certificate for the sentinel's host does not identify the master.
            certify(server, "DNS:localhost", "ca");
            refusalAt(uri, "tls", "true", "trust", ca(), "password", PASSWORD)
                    .contains("127.0.0.1:" + master, "is for another host");
        }
    }
}
