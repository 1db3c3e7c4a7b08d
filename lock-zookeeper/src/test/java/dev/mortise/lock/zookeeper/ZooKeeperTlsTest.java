package dev.mortise.lock.zookeeper;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.Ports;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.TlsSuite;
import dev.mortise.lock.internal.config.TlsOptions;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.StoreUri;
import java.net.InetAddress;
import java.net.Socket;
import java.time.Duration;
import java.util.Map;
import javax.net.ssl.SSLSocketFactory;
import org.junit.jupiter.api.Test;

@Thorough
class ZooKeeperTlsTest extends TlsSuite {
    @Override
    protected int startServer(String certificate, boolean requiresClientCertificate) {
        int securePort = Ports.free();
        stopLater(new ZooKeeperServer(
                "tickTime=200",
                "maxSessionTimeout=60000",
                "secureClientPort=" + securePort,
                "serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory",
                "ssl.keyStore.location=" + identity(certificate),
                "ssl.keyStore.type=PEM",
                "ssl.trustStore.location=" + ca(),
                "ssl.trustStore.type=PEM",
                "ssl.clientAuth=" + (requiresClientCertificate ? "need" : "none")));
        awaitTls(securePort);
        return securePort;
    }

    /**
     * Waits for a response over TLS, without checking the host name. The server's JVM loads its TLS code during the
     * first handshake, which on a busy machine can outlast the tests' call timeouts.
     */
    private void awaitTls(int securePort) {
        StoreUri files =
                StoreUri.parse("zookeeper://localhost", options("trust", ca(), "identity", identity("client")));
        SSLSocketFactory sockets = TlsOptions.read(files, true, "tls=true").socketFactory();
        await().atMost(Duration.ofMinutes(3)).ignoreExceptions().until(() -> {
            try (Socket socket = sockets.createSocket(InetAddress.getLoopbackAddress(), securePort)) {
                socket.getOutputStream().write("ruok".getBytes(US_ASCII));
                return new String(socket.getInputStream().readNBytes(4), US_ASCII).equals("imok");
            }
        });
    }

    @Override
    protected int startPlainServer() {
        return stopLater(new ZooKeeperServer()).port();
    }

    @Override
    protected LockBackend open(String address, boolean tls, Map<String, String> options, Duration callTimeout) {
        Map<String, String> all = options("tls", String.valueOf(tls), "user", "u", "password", PASSWORD);
        all.putAll(options);
        return ProxiedClient.open(address, all, callTimeout);
    }

    @Override
    protected String advice(boolean tls) {
        return tls ? "tls=true" : "TLS";
    }

    @Test
    void theServerVersionIsReadOverTls() {
        try (LockBackend backend = open("localhost:" + port, true, options("trust", ca()), CALL_TIMEOUT)) {
            assertThat(backend.serverVersions()).singleElement().asString().startsWith("ZooKeeper 3.");
        }
    }
}
