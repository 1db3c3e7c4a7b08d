package dev.mortise.lock.redlock;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.mortise.lock.Certificates;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.Ports;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.redis.RedisServer;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.StringJoiner;
import java.util.stream.Collectors;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests the options {@code trust} and {@code identity} against servers that require a client certificate. */
@Thorough
class RedlockTlsTest {
    private static final String PASSWORD = "s3cret";

    @TempDir
    private static Path folder;

    private static Certificates certificates;

    private final List<RedisServer> servers = new ArrayList<>();

    @BeforeAll
    static void makeCertificates() {
        certificates = new Certificates(folder);
    }

    @AfterEach
    void stopServers() {
        servers.forEach(RedisServer::close);
    }

    private String start(String certificate, String password) {
        StringJoiner uri =
                new StringJoiner(",", password.isEmpty() ? "redlocks://" : "redlocks://:" + password + "@", "");
        for (int i = 0; i < 3; i++) {
            int port = Ports.free();
            RedisServer server = new RedisServer(
                    "--tls-port",
                    String.valueOf(port),
                    "--tls-cert-file",
                    certificates.pem(certificate).toString(),
                    "--tls-key-file",
                    certificates.key(certificate).toString(),
                    "--tls-ca-cert-file",
                    certificates.pem("ca").toString());
            servers.add(server);
            server.ask("CONFIG", "SET", "requirepass", password);
            uri.add("127.0.0.1:" + port);
        }
        return uri.toString();
    }

    private static Map<String, String> options(String authority, String client) {
        return Map.of(
                "trust",
                certificates.pem(authority).toString(),
                "identity",
                client.isEmpty() ? "" : certificates.both(client).toString());
    }

    private static void assertRefused(String uri, Map<String, String> options, String... message) {
        assertThatThrownBy(() -> LockClient.connect(uri, options).close())
                .isInstanceOf(LockStoreException.class)
                .hasMessageContainingAll(message)
                .hasMessageNotContaining(PASSWORD);
    }

    @Test
    void clientsWithCertificatesExcludeEachOther() throws Exception {
        String uri = start("server", PASSWORD);
        Map<String, String> options = options("ca", "client");
        assertThat(RedlockLocks.initialise(uri, options)).hasSize(3);
        try (LockClient first = LockClient.connect(uri, options);
                LockClient second = LockClient.connect(uri, options)) {
            first.lock("a")
                    .run(lease -> assertThat(second.lock("a").tryAcquire()).isEmpty());
            assertThat(second.lock("a").tryAcquire(Duration.ofSeconds(20))).isPresent();
        }
    }

    @Test
    void anUntrustedServerIsRefused() {
        String uri = start("server", PASSWORD);
        assertRefused(uri, Map.of(), "not trusted", "trust=");
        assertRefused(uri, options("other-ca", "client"), "not trusted", "trust=");
    }

    @Test
    void aCertificateForAnotherHostIsRefused() {
        assertRefused(start("elsewhere", ""), options("ca", "client"), "another host");
    }

    /** With a password, the rejection interrupts Redisson's login instead of our first request. */
    @ParameterizedTest
    @ValueSource(strings = {"", PASSWORD})
    void aRejectedClientCertificateIsExplained(String password) {
        String uri = start("server", password);
        assertRefused(uri, options("ca", ""), "identity=");
        assertRefused(uri, options("ca", "other-client"), "identity=");
    }

    @Test
    void aPortWithoutTlsIsExplained() {
        start("server", "");
        assertRefused(
                servers.stream()
                        .map(server -> "127.0.0.1:" + server.port())
                        .collect(Collectors.joining(",", "redlocks://", "")),
                options("ca", "client"),
                "TLS",
                "redlock://");
    }

    @Test
    void theOptionsAreRefusedWithoutTls() {
        assertThatThrownBy(
                        () -> LockClient.connect(start("server", "").replace("redlocks", "redlock"), options("ca", ""))
                                .close())
                .isInstanceOf(IllegalArgumentException.class)
                .hasMessageContainingAll("trust", "redlocks://");
    }

    @Test
    void aWrongPasswordIsNotBlamedOnTls() {
        assertRefused(start("server", PASSWORD).replace(PASSWORD, "wrong"), options("ca", "client"), "WRONGPASS");
    }
}
