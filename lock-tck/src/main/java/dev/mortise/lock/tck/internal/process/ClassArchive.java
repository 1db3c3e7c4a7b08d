package dev.mortise.lock.tck.internal.process;

import java.io.File;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import java.util.zip.CRC32;
import java.util.zip.ZipEntry;
import java.util.zip.ZipOutputStream;
import org.jspecify.annotations.Nullable;

/**
 * A class-data sharing archive (JEP 350) that roughly halves the CPU time that a client process needs to start. All
 * client processes of this JVM share it, because those of different stores differ only in their driver. A dedicated
 * process creates it, and it is deleted when this JVM exits. Without it, processes just start more slowly. Thread-safe.
 */
final class ClassArchive {
    /** A class path directory with this many files holds more than classes; it may be a home directory. */
    private static final int MAX_FILES = 20_000;

    /** The exit status after SIGKILL: 128 plus the signal's number. */
    private static final int KILLED = 128 + 9;

    private static final int MAX_FAILURES = 3;

    static final ClassArchive INSTANCE = new ClassArchive();

    private @Nullable CompletableFuture<Void> creation;
    private int failures;
    private @Nullable Path folder;
    private volatile List<String> options = List.of("-cp", System.getProperty("java.class.path"));

    private ClassArchive() {}

    interface Maker {
        /**
         * Runs a process with these JVM options, and lets it exit normally.
         *
         * @return its exit status
         */
        int run(List<String> options) throws IOException, InterruptedException;
    }

    /**
     * Creates the archive, unless another call has or is doing so. Returns when it exists or the attempt has failed.
     */
    void make(Maker maker) {
        CompletableFuture<Void> mine = new CompletableFuture<>();
        CompletableFuture<Void> first;
        synchronized (this) {
            first = creation;
            if (first == null) {
                creation = mine;
            }
        }
        if (first != null) {
            first.join();
            return;
        }
        boolean again = false;
        try {
            String classPath = classPath();
            again = true;
            int status = maker.run(options("ArchiveClassesAtExit", classPath));
            // A JVM other than HotSpot may not have written an archive.
            if (status == 0 && Files.exists(file())) {
                options = options("SharedArchiveFile", classPath);
            }
            again = status == KILLED;
        } catch (IOException | RuntimeException | InterruptedException e) {
            // If the failure is not specific to the archive, the processes that start without it will report it.
        } finally {
            // The process was killed when its run closed, or could not connect to its store. Another run may try again.
            synchronized (this) {
                if (again && ++failures < MAX_FAILURES) {
                    creation = null;
                }
            }
            mine.complete(null);
        }
    }

    /** The JVM options for a client process, which include the archive if it exists. */
    List<String> clientOptions() {
        return options;
    }

    private synchronized Path folder() throws IOException {
        Path made = folder;
        if (made == null) {
            Path kept = Files.createTempDirectory("lock-tck-classes");
            Runtime.getRuntime().addShutdownHook(new Thread(() -> delete(kept), "lock-tck-classes"));
            folder = kept;
            return kept;
        }
        return made;
    }

    private static void delete(Path folder) {
        try {
            Processes.deleteAll(folder);
        } catch (IOException e) {
            // An exiting process may still be using the files. They stay in the temporary directory.
        }
    }

    private Path file() throws IOException {
        return folder().resolve("classes.jsa");
    }

    /** Logging is disabled, because JVM messages about the archive would corrupt the client's standard output. */
    private List<String> options(String archive, String classPath) throws IOException {
        return List.of("-XX:" + archive + "=" + file(), "-Xlog:disable", "-cp", classPath);
    }

    /** Returns the class path with each directory packed into a jar, because an archive supports only jars. */
    private String classPath() throws IOException {
        List<String> paths = new ArrayList<>();
        for (String each : System.getProperty("java.class.path").split(File.pathSeparator, -1)) {
            Path path = Path.of(each.isEmpty() ? "." : each);
            paths.add(Files.isDirectory(path) ? jar(path, folder().resolve("classes-" + paths.size() + ".jar")) : each);
        }
        return String.join(File.pathSeparator, paths);
    }

    private static String jar(Path of, Path to) throws IOException {
        List<Path> files;
        try (Stream<Path> all = Files.walk(of)) {
            files = all.limit(MAX_FILES).toList();
        }
        if (files.size() == MAX_FILES) {
            throw new IOException("too many files in " + of);
        }
        try (OutputStream out = Files.newOutputStream(to);
                ZipOutputStream jar = new ZipOutputStream(out)) {
            jar.setMethod(ZipOutputStream.STORED);
            for (Path each : files) {
                if (!Files.isRegularFile(each)) {
                    continue;
                }
                byte[] content = Files.readAllBytes(each);
                CRC32 sum = new CRC32();
                sum.update(content);
                ZipEntry entry = new ZipEntry(of.relativize(each).toString().replace(File.separatorChar, '/'));
                entry.setSize(content.length);
                entry.setCrc(sum.getValue());
                jar.putNextEntry(entry);
                jar.write(content);
                jar.closeEntry();
            }
        }
        return to.toString();
    }
}
