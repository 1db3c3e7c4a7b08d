package dev.mortise.lock.zookeeper;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.Ports;
import dev.mortise.lock.RealTime;
import dev.mortise.lock.TlsSuite;
import dev.mortise.lock.spi.LockBackend;
import java.time.Duration;
import java.util.Map;
import org.junit.jupiter.api.Test;

@RealTime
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
        return securePort;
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
