package dev.mortise.lock;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.FileFence.StaleTokenException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.time.Instant;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class FileFenceTest {
    private static final int LARGE = 4 << 20;

    @TempDir
    Path folder;

    private Path file;
    private FileFence fence;

    @BeforeEach
    void open() {
        file = folder.resolve("report 1.txt");
        fence = new FileFence(file);
    }

    private List<String> sidecar() throws IOException {
        try (Stream<Path> files = Files.list(Path.of(file + ".fence"))) {
            return files.map(each -> each.getFileName().toString()).toList();
        }
    }

    @Test
    void aReadAndAWriteEachRefuseOlderTokens() throws IOException {
        assertThat(fence.read(9)).isEmpty();
        assertThatThrownBy(() -> fence.replace(8, new byte[1]))
                .isInstanceOf(StaleTokenException.class)
                .hasMessageContainingAll("token 8", "token 9", file.toString());
        fence.replace(9, "a".getBytes(UTF_8));
        fence.replace(Long.MAX_VALUE, "b".getBytes(UTF_8));
        assertThatThrownBy(() -> new FileFence(file).read(Long.MAX_VALUE - 1)).isInstanceOf(StaleTokenException.class);
        assertThat(file).hasContent("b");
        assertThat(sidecar()).containsExactly(Long.toString(Long.MAX_VALUE));
    }

    @Test
    void keepsPermissionsAndLinks() throws IOException {
        Path link = Files.createSymbolicLink(folder.resolve("link"), file.getFileName());
        new FileFence(link).replace(5, new byte[0]);
        Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("r--rw----"));
        new FileFence(link).replace(6, "a".getBytes(UTF_8));
        assertThat(link).isSymbolicLink();
        assertThat(PosixFilePermissions.toString(Files.getPosixFilePermissions(file)))
                .isEqualTo("r--rw----");
        assertThatThrownBy(() -> fence.read(5)).isInstanceOf(StaleTokenException.class);
    }

    @Test
    void aTokenInUseSurvivesACleanUpOfOldFiles() throws Exception {
        fence.replace(5, new byte[1]);
        for (long token : new long[] {5, 6}) {
            Files.setLastModifiedTime(Path.of(file + ".fence", "5"), FileTime.from(Instant.EPOCH));
            fence.read(token);
            assertThat(new ProcessBuilder("find", folder.toString(), "-mtime", "+7", "-delete")
                            .start()
                            .waitFor())
                    .isZero();
            assertThatThrownBy(() -> fence.read(token - 1)).isInstanceOf(StaleTokenException.class);
        }
    }

    /** Uses a large file on 16 threads that stay alive. */
    static final class ManyThreads {
        private ManyThreads() {}

        public static void main(String[] args) throws Exception {
            FileFence fence = new FileFence(Path.of(args[0]));
            ExecutorService threads = Executors.newFixedThreadPool(16);
            try {
                for (int i = 0; i < 16; i++) {
                    threads.submit(() -> {
                                fence.replace(1, fence.read(1).orElseThrow());
                                return true;
                            })
                            .get();
                }
            } finally {
                threads.shutdown();
            }
        }
    }

    @Test
    @Thorough
    void threadsKeepNoCopyOfTheFile() throws Exception {
        byte[] content = new byte[LARGE + 1];
        new Random(1).nextBytes(content);
        Files.write(file, content);
        try (ChildJvm writers = ChildJvm.start(List.of("-Xmx32m"), ManyThreads.class, file.toString())) {
            assertThat(writers.finish(Duration.ofMinutes(2))).isZero();
            assertThat(writers.output()).doesNotContain("OutOfMemoryError");
        }
        assertThat(Arrays.mismatch(Files.readAllBytes(file), content)).isEqualTo(-1);
    }

    @Test
    void badInputChangesNothing() throws IOException {
        assertThatThrownBy(() -> fence.read(0)).isInstanceOf(IllegalArgumentException.class);
        for (Path wrong : List.of(folder, folder.resolve("missing/a"), folder.getRoot())) {
            assertThatThrownBy(() -> new FileFence(wrong).read(1)).hasMessageContaining("folder");
        }
        assertThat(folder).isEmptyDirectory();
        fence.replace(5, "a".getBytes(UTF_8));
        Files.delete(Path.of(file + ".fence", "5"));
        assertThatThrownBy(() -> fence.replace(4, new byte[0])).hasMessageContaining("lost its token");
        assertThat(file).hasContent("a");
    }

    /** Without any lock, every holder overlaps with others. */
    @Test
    void everyAcknowledgedIncrementCounts() throws Exception {
        AtomicLong tokens = new AtomicLong();
        AtomicLong acknowledged = new AtomicLong();
        Callable<Boolean> holder = () -> {
            for (int i = 0; i < 200 || acknowledged.get() < 20; i++) {
                long token = tokens.incrementAndGet();
                try {
                    long count = fence.read(token)
                            .map(bytes -> ByteBuffer.wrap(bytes).getLong())
                            .orElse(0L);
                    fence.replace(
                            token, ByteBuffer.allocate(8).putLong(count + 1).array());
                    acknowledged.incrementAndGet();
                } catch (StaleTokenException e) {
                    Thread.sleep(token % 20);
                }
            }
            return true;
        };
        ExecutorService threads = Executors.newCachedThreadPool();
        try {
            for (Future<Boolean> done : threads.invokeAll(Collections.nCopies(4, holder))) {
                assertThat(done.get()).isTrue();
            }
        } finally {
            threads.shutdownNow();
        }
        assertThat(ByteBuffer.wrap(Files.readAllBytes(file)).getLong()).isEqualTo(acknowledged.get());
        assertThat(sidecar()).containsExactly(tokens.toString());
    }

    /** Replaces the file until it is refused, each time with one repeated byte. */
    public static void main(String[] args) throws IOException {
        byte[] content = new byte[LARGE];
        try {
            for (byte next = 0; ; next++) {
                Arrays.fill(content, next);
                new FileFence(Path.of(args[0])).replace(Long.parseLong(args[1]), content);
            }
        } catch (StaleTokenException e) {
            System.exit(7);
        }
    }

    @Test
    @Thorough
    void aKilledOrPausedWriterLeavesAWholeFileAndBlocksNobody() throws Exception {
        for (long token = 2; token < 26; token += 2) {
            fence.replace(token - 1, new byte[0]);
            try (ChildJvm writer = ChildJvm.start(FileFenceTest.class, file.toString(), Long.toString(token))) {
                await().atMost(Duration.ofSeconds(30))
                        .pollInterval(Duration.ofMillis(token))
                        .until(() -> Files.size(file) > 0);
                boolean paused = token % 4 == 0;
                writer.signal(paused ? "STOP" : "KILL");
                byte[] content = fence.read(token + 1).orElseThrow();
                byte[] whole = new byte[LARGE];
                Arrays.fill(whole, content[0]);
                assertThat(Arrays.mismatch(content, whole)).isEqualTo(-1);
                if (paused) {
                    writer.signal("CONT");
                    assertThat(writer.finish(Duration.ofMinutes(1))).isEqualTo(7);
                }
                writer.finish(Duration.ofMinutes(1));
                assertThat(Arrays.mismatch(fence.read(token + 1).orElseThrow(), whole))
                        .isEqualTo(-1);
                assertThat(sidecar()).containsExactly(Long.toString(token + 1));
            }
        }
    }
}
