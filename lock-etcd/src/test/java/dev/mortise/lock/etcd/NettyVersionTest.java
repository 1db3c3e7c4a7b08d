package dev.mortise.lock.etcd;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.RealTime;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.LockBackend;
import io.netty.util.Version;
import java.io.File;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Spring Boot 3 pins Netty 4.1, while this build uses 4.2. */
@RealTime
class NettyVersionTest {
    @Test
    void worksOnNetty41(@TempDir Path folder) throws Exception {
        String classPath = Stream.concat(
                        Stream.of("target/netty-4.1/*"),
                        Stream.of(System.getProperty("java.class.path").split(File.pathSeparator))
                                .filter(entry -> !new File(entry).getName().startsWith("netty-")))
                .collect(Collectors.joining(File.pathSeparator));
        Path output = folder.resolve("output");
        try (EtcdServer server = new EtcdServer()) {
            Process process = new ProcessBuilder(
                            Path.of(System.getProperty("java.home"), "bin", "java")
                                    .toString(),
                            "-cp",
                            classPath,
                            Application.class.getName(),
                            String.valueOf(server.port()))
                    .redirectErrorStream(true)
                    .redirectOutput(output.toFile())
                    .start();
            try {
                assertThat(process.waitFor(2, TimeUnit.MINUTES)).isTrue();
            } finally {
                process.destroyForcibly();
            }
            assertThat(Files.readString(output)).contains("URI works on 4.1.", "JETCD works on 4.1.");
        }
    }

    static final class Application {
        public static void main(String[] arguments) throws InterruptedException {
            for (Clients.Via via : Clients.Via.values()) {
                try (Clients clients = new Clients()) {
                    LockBackend backend = clients.backend(via, Integer.parseInt(arguments[0]));
                    Duration lease = Duration.ofSeconds(30);
                    Grant held = backend.acquire(Claim.of("name", "holder", lease), Duration.ZERO)
                            .grant()
                            .orElseThrow();
                    assertThat(backend.acquire(Claim.of("name", "waiter", lease), Duration.ofMillis(500))
                                    .grant())
                            .isEmpty();
                    assertThat(backend.renew(List.of(held)).live()).hasSize(1);
                    assertThat(backend.release(held.claim())).isTrue();
                    System.out.println(via + " works on "
                            + Version.identify().get("netty-common").artifactVersion());
                }
            }
        }
    }
}
