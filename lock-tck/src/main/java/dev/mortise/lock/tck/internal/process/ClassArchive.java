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
 * The classes that a client process loads, as its JVM has parsed them: about half of the processor time that the next one
 * takes to start (JEP 350). One for all client processes that this JVM starts: clients of other stores load another driver,
 * and all else is the same. Made by a process that is started for it, and deleted when this JVM ends. Without it everything
 * works as well, only slower. For any thread.
 */
final class ClassArchive {
    /** A class path with more than that is not one of classes alone: somebody's home, perhaps. */
    private static final int MOST_FILES = 20_000;

    /** The status of a process that was killed: the signal's number and 128. */
    private static final int KILLED = 128 + 9;

    private static final int MOST_FAILURES = 3;

    static final ClassArchive ONE = new ClassArchive();

    private @Nullable CompletableFuture<Void> making;
    private int failures;
    private @Nullable Path folder;
    private volatile List<String> options = List.of("-cp", System.getProperty("java.class.path"));

    private ClassArchive() {}

    interface Maker {
        /**
         * Starts a process with these options, and has it end by itself.
         *
         * @return its exit status
         */
        int run(List<String> options) throws IOException, InterruptedException;
    }

    /** Makes it, unless somebody has or does. Returns when it is there, or cannot be had. */
    void make(Maker maker) {
        CompletableFuture<Void> mine = new CompletableFuture<>();
        CompletableFuture<Void> first;
        synchronized (this) {
            first = making;
            if (first == null) {
                making = mine;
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
            // A JVM that is no HotSpot may have made none.
            if (status == 0 && Files.exists(file())) {
                options = options("SharedArchiveFile", classPath);
            }
            again = status == KILLED;
        } catch (IOException | RuntimeException | InterruptedException e) {
            // If it is not for the archive alone, those that start without one say so.
        } finally {
            // Killed with the kit that it was for, or not let in by its store: for another one it may be made.
            synchronized (this) {
                if (again && ++failures < MOST_FAILURES) {
                    making = null;
                }
            }
            mine.complete(null);
        }
    }

    /** Options of any other. */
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
            // A process that is about to end may be at it still; it lies among other temporary files.
        }
    }

    private Path file() throws IOException {
        return folder().resolve("classes.jsa");
    }

    /** What a JVM thinks of the archive must not stand on its output, which is the client's. */
    private List<String> options(String archive, String classPath) throws IOException {
        return List.of("-XX:" + archive + "=" + file(), "-Xlog:disable", "-cp", classPath);
    }

    /** An archive knows no folders: each is a jar here. */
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
            files = all.limit(MOST_FILES).toList();
        }
        if (files.size() == MOST_FILES) {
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
