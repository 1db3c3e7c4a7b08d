package dev.mortise.acceptance;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.Certificates;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.Ports;
import dev.mortise.lock.redis.RedisServer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Boot 3.4 has HikariCP 5, and connection details for Redis that know nothing of TLS. */
@Tag("thorough")
class OlderBootTest {
    @Test
    void followsARotatedPasswordAndRedisWithTls(@TempDir Path folder) throws Exception {
        Path jar = new OutsideBuild(folder)
                .fatJar(
                        System.getProperty("mortise.older-boot-version"),
                        "OlderBootApplication",
                        Files.readString(Path.of("src/test/resources/OlderBootApplication.java")),
                        List.of(
                                "dev.mortise:lock-redis",
                                "org.springframework.boot:spring-boot-starter-data-redis",
                                "org.springframework.boot:spring-boot-starter-jdbc",
                                "com.h2database:h2"),
                        // As the manual says: Boot 3.4 selects Jedis 5, which lock-redis refuses.
                        "-Djedis.version=6.0.0");
        Certificates certificates = new Certificates(folder);
        int tlsPort = Ports.free();
        try (RedisServer redis = new RedisServer(
                        "--tls-port", String.valueOf(tlsPort),
                        "--tls-auth-clients", "no",
                        "--tls-cert-file", certificates.pem("server").toString(),
                        "--tls-key-file", certificates.key("server").toString());
                LockClient rival = LockClient.connect("redis://127.0.0.1:" + redis.port());
                RunningJar application = new RunningJar()) {
            application.start(
                    jar,
                    "--mortise.data-source=dataSource",
                    "--spring.datasource.url=jdbc:h2:file:" + folder.resolve("h2"),
                    "--spring.datasource.username=app",
                    "--spring.datasource.password=first",
                    // At this level, HikariCP reads a pool's settings by reflection.
                    "--logging.level.com.zaxxer.hikari.HikariConfig=debug",
                    "--mortise.stores.cache.redis=true",
                    "--spring.data.redis.host=127.0.0.1",
                    "--spring.data.redis.port=" + tlsPort,
                    "--spring.data.redis.ssl.bundle=cache",
                    "--spring.ssl.bundle.pem.cache.truststore.certificate=file:" + certificates.pem("ca"));

            assertThat(application.send("/take/cacheLockClient/a").join()).startsWith("token ");
            assertThat(rival.holder("a")).isPresent();

            assertThat(application.send("/rotate").join()).isEqualTo("rotated");
            assertThat(application.send("/take/mortiseLockClient/b").join()).startsWith("token ");
            assertThat(application.log()).doesNotContain("shares the connections");
        }
    }
}
