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
 * A server's data folder before its first start. Creating one takes seconds, so it is done once per build, and each
 * server gets a copy.
 */
final class Template {
    private static final Map<String, Path> KNOWN = new HashMap<>();

    interface Maker {
        /** Creates a new folder that contains the folder {@code data}, and returns the new folder. */
        Path make() throws IOException;
    }

    private Template() {}

    /**
     * Copies the template to a new folder.
     *
     * @param program the server's executable, whose name and modification time identify the template
     * @param maker creates the template if it does not exist yet
     * @param to the folder to create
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
                // Another JVM may be doing the same. The rename publishes only a complete template, and the first one
                // wins.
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
