package dev.mortise.lock.jdbc;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Map;

/** Stalls the flushes of a test server, through a small C library that is preloaded into it. */
final class StalledDisk implements AutoCloseable {
    private final Path folder;
    private final Path library;
    private final Path flag;

    StalledDisk() throws IOException {
        folder = Files.createTempDirectory("msd");
        // The server may run as another user.
        Files.setPosixFilePermissions(folder, PosixFilePermissions.fromString("rwxr-xr-x"));
        library = folder.resolve("stalleddisk.so");
        flag = folder.resolve("stalled");
        Template.run(
                "cc",
                "-shared",
                "-fPIC",
                "-o",
                library.toString(),
                Path.of("src/test/resources/stalleddisk.c").toAbsolutePath().toString());
    }

    /** The environment variables with which to start the server. */
    Map<String, String> environment() {
        return Map.of("LD_PRELOAD", library.toString(), "STALLED_DISK", flag.toString());
    }

    void stall() throws IOException {
        Files.createFile(flag);
    }

    void resume() throws IOException {
        Files.deleteIfExists(flag);
    }

    @Override
    public void close() throws IOException {
        resume();
        Files.delete(library);
        Files.delete(folder);
    }
}
