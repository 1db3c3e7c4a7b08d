package dev.mortise.lock.jdbc;

import dev.mortise.lock.tck.testing.ServerProcess;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * A server's data folder as it is before its first start. To make one takes seconds, so it is done once in a build, and all
 * servers begin with copies of it.
 */
final class Template {
    private static final Map<String, Path> KNOWN = new HashMap<>();

    interface Maker {
        /** Makes a folder {@code data} in a new one, whose path it returns. */
        Path make() throws IOException;
    }

    private Template() {}

    /**
     * Copies it.
     *
     * @param program of the server: one of another day makes its own
     * @param maker called if there is none of this name yet
     * @param to is made
     */
    static void copy(Path program, Maker maker, Path to) {
        try {
            String name = program.getFileName() + "-"
                    + Files.getLastModifiedTime(program).toMillis();
            run("cp", "-a", of(name, maker).toString(), to.toString());
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private static synchronized Path of(String name, Maker maker) {
        return KNOWN.computeIfAbsent(name, absent -> {
            try {
                Path target = Path.of("target").toAbsolutePath();
                Path template = target.resolve("template-" + name);
                if (Files.isDirectory(template)) {
                    return template;
                }
                Path made = maker.make();
                if (!Files.isDirectory(target)) {
                    Runtime.getRuntime().addShutdownHook(new Thread(() -> ServerProcess.delete(made)));
                    return made.resolve("data");
                }
                // A JVM beside this one may do the same: there is a whole one or none, and the first one stays.
                Path mine = target.resolve(
                        "template-" + name + "-" + ProcessHandle.current().pid());
                run("cp", "-a", made.resolve("data").toString(), mine.toString());
                ServerProcess.delete(made);
                try {
                    Files.move(mine, template);
                } catch (FileSystemException e) {
                    if (!Files.isDirectory(template)) {
                        throw e;
                    }
                    ServerProcess.delete(mine);
                }
                return template;
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        });
    }

    static void run(String... command) {
        try {
            Process done = new ProcessBuilder(command).redirectErrorStream(true).start();
            String output = new String(done.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
            if (done.waitFor() != 0) {
                throw new AssertionError(List.of(command) + ": " + output);
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        } catch (InterruptedException e) {
            throw new AssertionError(e);
        }
    }
}
