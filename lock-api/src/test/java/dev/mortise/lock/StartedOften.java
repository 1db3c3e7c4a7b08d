package dev.mortise.lock;

import java.io.File;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.spi.ToolProvider;
import java.util.stream.Stream;

/**
 * Builds a class-data archive (JEP 310) for a program that tests start many times, which saves a third of the CPU time
 * of each start. Building it takes two extra starts, and it is deleted when this JVM ends. Without an archive, the
 * program starts normally.
 */
public final class StartedOften {
    private StartedOften() {}

    /**
     * Builds the archive, and returns the JVM options that use it, including the class path.
     *
     * @param jvm the other JVM options, which must be the same for every start
     * @param state the environment variable that names the program's state folder
     * @param program the main class, and the arguments of a typical run that exits
     */
    public static List<String> options(String classPath, List<String> jvm, String state, String... program) {
        try {
            Path folder = Files.createTempDirectory("mortise-classes");
            Runtime.getRuntime().addShutdownHook(new Thread(() -> delete(folder)));
            String jars = jars(classPath, folder);
            Path list = folder.resolve("list");
            Path archive = folder.resolve("classes.jsa");
            List<String> listing = new ArrayList<>(jvm);
            listing.addAll(List.of("-Xshare:off", "-XX:DumpLoadedClassList=" + list, "-cp", jars));
            listing.addAll(List.of(program));
            run(listing, state, folder);
            List<String> dumping = new ArrayList<>(jvm);
            dumping.addAll(List.of("-Xshare:dump", "-XX:SharedClassListFile=" + list));
            dumping.addAll(List.of("-XX:SharedArchiveFile=" + archive, "-cp", jars));
            run(dumping, state, folder);
            // Logging is off, so that archive warnings do not mix with the program's output.
            return List.of("-XX:SharedArchiveFile=" + archive, "-Xlog:disable", "-Xlog:all=off", "-cp", jars);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        } catch (InterruptedException e) {
            throw new IllegalStateException(e);
        }
    }

    /** Packs each folder of the class path into a JAR, because an archive supports only JARs. */
    private static String jars(String classPath, Path folder) {
        List<String> jars = new ArrayList<>();
        for (String each : classPath.split(File.pathSeparator, -1)) {
            if (Files.isDirectory(Path.of(each))) {
                String jar = folder.resolve("classes-" + jars.size() + ".jar").toString();
                ToolProvider.findFirst("jar").orElseThrow().run(System.out, System.err, "cf0", jar, "-C", each, ".");
                jars.add(jar);
            } else {
                jars.add(each);
            }
        }
        return String.join(File.pathSeparator, jars);
    }

    private static void run(List<String> options, String state, Path folder) throws IOException, InterruptedException {
        List<String> command = new ArrayList<>();
        command.add(Path.of(System.getProperty("java.home"), "bin", "java").toString());
        command.addAll(options);
        ProcessBuilder builder = new ProcessBuilder(command)
                .redirectErrorStream(true)
                .redirectOutput(
                        ProcessBuilder.Redirect.appendTo(folder.resolve("log").toFile()));
        builder.environment().put(state, folder.toString());
        builder.environment().remove("JAVA_TOOL_OPTIONS");
        builder.start().waitFor();
    }

    private static void delete(Path folder) {
        try (Stream<Path> all = Files.walk(folder)) {
            for (Path each : all.sorted(Comparator.reverseOrder()).toList()) {
                Files.delete(each);
            }
        } catch (IOException | UncheckedIOException e) {
            // The files stay in the temporary folder, which is harmless.
        }
    }
}
