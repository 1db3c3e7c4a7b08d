package dev.mortise.lock.mongodb;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import com.mongodb.client.MongoClient;
import com.mongodb.client.MongoClients;
import dev.mortise.lock.Certificates;
import dev.mortise.lock.ChildJvm;
import dev.mortise.lock.Lease;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.Ports;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.tck.testing.ServerProcess;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.KeyStore;
import java.security.cert.CertificateFactory;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.bson.Document;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** {@code mongodb+srv://} with a DNS server, TLS and a login, as hosted services use it. */
@Thorough("DNS configuration")
class SrvTest {
    private static final String NAME = "locks.example.com";
    private static final String HOST = "elsewhere.example.com";

    /** {@link Ports} holds the UDP port on 127.0.0.1. */
    private static final String DNS = "127.0.0.2";

    private static final Duration LONG = Duration.ofMinutes(2);

    /** The scenario has its own JVM, because the DNS server, the hosts file and the trust store are global. */
    @Test
    void aClientUsesTlsAndSurvivesANewPasswordWhileDnsIsDown(@TempDir Path folder) throws Exception {
        Certificates certificates = new Certificates(folder);
        KeyStore trust = KeyStore.getInstance("JKS");
        trust.load(null, null);
        try (InputStream in = Files.newInputStream(certificates.pem("ca"));
                OutputStream out = Files.newOutputStream(folder.resolve("trust"))) {
            trust.setCertificateEntry(
                    "ca", CertificateFactory.getInstance("X.509").generateCertificate(in));
            trust.store(out, new char[0]);
        }
        int port = Ports.free();
        ProcessBuilder command = ServerProcess.java(List.of(
                "-Djava.naming.provider.url=dns://" + DNS + ":" + port,
                "-Djdk.net.hosts.file=" + Files.writeString(folder.resolve("hosts"), "127.0.0.1 " + HOST),
                "-Djavax.net.ssl.trustStore=" + folder.resolve("trust"),
                SrvTest.class.getName(),
                Integer.toString(port),
                certificates.both("elsewhere").toString(),
                certificates.pem("ca").toString()));
        try (ChildJvm scenario = new ChildJvm(command)) {
            assertThat(scenario.finish(LONG.multipliedBy(3)))
                    .as(scenario.output())
                    .isZero();
        }
    }

    /** Takes the DNS server's port, the server's certificate and its authority. */
    public static void main(String[] arguments) throws Exception {
        int port = Integer.parseInt(arguments[0]);
        try (ServerProcess dns = new ServerProcess();
                MongoServer server = new MongoServer(
                        "--auth",
                        "--tlsMode=allowTLS",
                        "--tlsCertificateKeyFile=" + arguments[1],
                        "--tlsCAFile=" + arguments[2],
                        "--tlsAllowConnectionsWithoutCertificates")) {
            server.command(Document.parse("{createUser: 'root', pwd: 'root', roles: ['root']}"));
            start(dns, port, server);
            Path password = Files.writeString(dns.folder().resolve("password"), "root");
            try (MongoClient root = MongoClients.create(server.uri().replace("//", "//root:root@"));
                    LockClient locks = LockClient.connect(
                            "mongodb+srv://root@" + NAME + "/app?maxIdleTimeMS=1",
                            Map.of("password-file", password.toString(), "call-timeout", "10s", "lease", "5m"))) {
                var admin = root.getDatabase("admin");
                Lease lease = locks.lock("held").acquire();
                assertThat(admin.runCommand(new Document("serverStatus", 1))
                                .getEmbedded(List.of("transportSecurity", "1.3"), 0L))
                        .isPositive();

                dns.kill();
                admin.runCommand(Document.parse("{updateUser: 'root', pwd: 'rotated'}"));
                Files.writeString(password, "rotated");
                await().atMost(LONG)
                        .untilAsserted(() -> assertThatThrownBy(
                                        () -> locks.lock("free").tryAcquire().ifPresent(Lease::close))
                                .hasMessageContaining("DNS records")
                                .isInstanceOfSatisfying(LockStoreException.class, e -> {
                                    assertThat(e.isTransient()).isTrue();
                                    assertThat(e.mayHaveTakenEffect()).isTrue();
                                }));
                start(dns, port, server);
                assertThat(locks.lock("free").tryAcquire(LONG)).isPresent();
                assertThat(lease.release()).isTrue();
            }
        }
    }

    private static void start(ServerProcess dns, int port, MongoServer server) {
        dns.start(
                attempt -> new ProcessBuilder(
                        Files.isExecutable(Path.of("/usr/sbin/dnsmasq")) ? "/usr/sbin/dnsmasq" : "dnsmasq",
                        "--no-daemon",
                        "--conf-file=/dev/null",
                        "--no-resolv",
                        "--no-hosts",
                        "--bind-interfaces",
                        "--listen-address=" + DNS,
                        "--port=" + port,
                        "--srv-host=_mongodb._tcp." + NAME + "," + HOST + "," + server.port(),
                        "--txt-record=" + NAME + ",authSource=admin"),
                () -> {
                    new Socket(DNS, port).close();
                    return true;
                });
    }
}
