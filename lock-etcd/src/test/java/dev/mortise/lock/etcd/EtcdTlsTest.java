package dev.mortise.lock.etcd;

import dev.mortise.lock.Thorough;
import dev.mortise.lock.TlsSuite;
import dev.mortise.lock.spi.LockBackend;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

@Thorough
class EtcdTlsTest extends TlsSuite {
    @Override
    protected int startServer(String certificate, boolean requiresClientCertificate) {
        List<String> words = new ArrayList<>();
        words.addAll(List.of("--cert-file", certificates.pem(certificate).toString()));
        words.addAll(List.of("--key-file", certificates.key(certificate).toString()));
        if (requiresClientCertificate) {
            words.addAll(List.of("--client-cert-auth", "--trusted-ca-file", ca()));
        }
        return stopLater(new EtcdServer(words.toArray(String[]::new))).port();
    }

    @Override
    protected int startPlainServer() {
        return stopLater(new EtcdServer()).port();
    }

    @Override
    protected LockBackend open(String address, boolean tls, Map<String, String> options, Duration callTimeout) {
        return ClientProxies.connect(advice(tls) + address, callTimeout, options);
    }

    @Override
    protected String advice(boolean tls) {
        return tls ? "etcds://" : "etcd://";
    }
}
