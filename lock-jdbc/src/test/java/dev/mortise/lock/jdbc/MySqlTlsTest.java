package dev.mortise.lock.jdbc;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.mortise.lock.LockClient;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.Thorough;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.KeyStore;
import java.security.cert.CertificateFactory;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** MySQL generates its own authority, and a certificate that names no host. */
@Thorough
class MySqlTlsTest {
    private static final String PASSWORD = "only-for-tests";

    private final MariaDbServer server = MariaDbServer.sharedMySql();

    @TempDir
    private Path folder;

    private Path trustStore() throws Exception {
        Path file = folder.resolve("trust.p12");
        try (InputStream in = Files.newInputStream(server.folder().resolve("data/ca.pem"));
                OutputStream out = Files.newOutputStream(file)) {
            KeyStore trusted = KeyStore.getInstance("PKCS12");
            trusted.load(null, null);
            trusted.setCertificateEntry(
                    "ca", CertificateFactory.getInstance("X.509").generateCertificate(in));
            trusted.store(out, PASSWORD.toCharArray());
        }
        return file;
    }

    private static LockClient connect(String url) {
        return LockClient.connect(url, Map.of("user", "test"));
    }

    /** A trust store alone means VERIFY_CA, which is weaker. */
    @Test
    void aTrustStoreKeepsTheCheckOfTheHostThatSslModeAsksFor() throws Exception {
        server.sql("CREATE DATABASE trusting");
        String url = server.url("trusting") + "?trustCertificateKeyStoreUrl=file:" + trustStore()
                + "&trustCertificateKeyStorePassword=" + PASSWORD;
        try (LockClient client = connect(url)) {
            assertThat(client.lock("a").tryRun(lease -> {})).isTrue();
        }
        assertThatThrownBy(() -> connect(url + "&ssl-mode=VERIFY_IDENTITY").close())
                .isInstanceOf(LockStoreException.class)
                .hasStackTraceContaining("Server identity verification failed");
    }
}
