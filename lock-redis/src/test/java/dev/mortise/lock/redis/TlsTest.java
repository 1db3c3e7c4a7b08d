package dev.mortise.lock.redis;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.Ports;
import dev.mortise.lock.QuietLog;
import dev.mortise.lock.RealTime;
import dev.mortise.lock.TlsSuite;
import dev.mortise.lock.redis.internal.connection.SlotMap;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.StoreUri;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.assertj.core.api.AbstractStringAssert;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;

@RealTime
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

    @Test
    void clustersSpeakTlsToo() throws Exception {
        int own = Ports.free();
        try (RedisServer node = server(
                own,
                "server",
                "yes",
                "--tls-cluster",
                "yes",
                "--cluster-enabled",
                "yes",
                "--cluster-port",
                String.valueOf(Ports.free()))) {
            node.ask("CLUSTER", "ADDSLOTSRANGE", "0", String.valueOf(SlotMap.SLOTS - 1));
            await().until(() -> ((String) node.ask("CLUSTER", "INFO")).contains("cluster_state:ok"));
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
        }
    }
}
