package dev.mortise.lock;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.io.InputStream;
import java.io.RandomAccessFile;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.TimeUnit;

/** Steps the wall clock of a running test server, through a small C library that is preloaded into it. */
public final class ClockShim implements AutoCloseable {
    private final Path folder;
    private final Path shim;
    private int files;

    private ClockShim(Path folder, Path shim) {
        this.folder = folder;
        this.shim = shim;
    }

    /** Returns empty if there is no C compiler. Tests then imitate the effect of a clock step. */
    public static Optional<ClockShim> compiled() {
        try {
            // A JUnit temporary folder would not be readable for a server that runs as another user.
            Path folder = Files.createTempDirectory("mcs");
            Files.setPosixFilePermissions(folder, PosixFilePermissions.fromString("rwxr-xr-x"));
            Path source = folder.resolve("clockshim.c");
            Path shim = folder.resolve("clockshim.so");
            try (InputStream in = ClockShim.class.getResourceAsStream("clockshim.c")) {
                Files.copy(in, source);
            }
            Process cc;
            try {
                cc = new ProcessBuilder("cc", "-shared", "-fPIC", "-O1", "-o", shim.toString(), source.toString())
                        .inheritIO()
                        .start();
            } catch (IOException e) {
                System.out.println("There is no C compiler (cc): clocks of servers are not stepped, the test does what"
                        + " a step would do instead.");
                new ClockShim(folder, shim).close();
                return Optional.empty();
            }
            assertThat(cc.waitFor(60, TimeUnit.SECONDS)).isTrue();
            assertThat(cc.exitValue()).isZero();
            return Optional.of(new ClockShim(folder, shim));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        } catch (InterruptedException e) {
            throw new AssertionError(e);
        }
    }

    /** The clock of one server. */
    public final class Clock {
        private final ByteBuffer offsets;
        private final Path file;

        private Clock(Path file) throws IOException {
            this.file = file;
            Files.write(file, new byte[16]);
            Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("rw-r--r--"));
            try (RandomAccessFile open = new RandomAccessFile(file.toFile(), "rw")) {
                offsets = open.getChannel()
                        .map(FileChannel.MapMode.READ_WRITE, 0, 16)
                        .order(ByteOrder.nativeOrder());
            }
        }

        /** The environment variables with which to start the server. */
        public Map<String, String> environment() {
            return Map.of("LD_PRELOAD", shim.toString(), "CLOCKSHIM_FILE", file.toString());
        }

        /** Sets the clock's offset from the real time; a positive one is in the future. */
        public void set(Duration ahead) {
            offsets.putLong(0, ahead.toNanos());
        }
    }

    /** Returns a new clock with no offset. */
    public Clock clock() {
        try {
            return new Clock(folder.resolve("offsets" + files++));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Deletes the files. The servers must have stopped. */
    @Override
    public void close() {
        try {
            try (var all = Files.list(folder)) {
                for (Path each : all.toList()) {
                    Files.delete(each);
                }
            }
            Files.delete(folder);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
