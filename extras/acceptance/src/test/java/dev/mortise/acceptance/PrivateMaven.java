package dev.mortise.acceptance;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;

/** Maven with a local repository of links to the user's, so that downloads are shared but our modules are not installed there. */
final class PrivateMaven {
    static final String VERSION = System.getProperty("mortise.version");
    static final Path ROOT = Path.of("../..").toAbsolutePath().normalize();

    private final Path repository;

    PrivateMaven(Path folder) throws IOException {
        repository = Files.createDirectory(folder.resolve("repository"));
        try (Stream<Path> groups = Files.list(Path.of(System.getProperty("mortise.local-repository")))) {
            for (Path group : groups.filter(path -> !path.endsWith("dev")).toList()) {
                Files.createSymbolicLink(repository.resolve(group.getFileName()), group);
            }
        }
    }

    /** The repository's folder of the group {@code dev.mortise}. */
    Path group() {
        return repository.resolve("dev/mortise");
    }

    void run(Path project, String... arguments) throws Exception {
        List<String> command = new ArrayList<>(List.of("mvn", "-B", "-q", "-itr", "-Dmaven.repo.local=" + repository));
        command.addAll(List.of(arguments));
        exec(project, command.toArray(String[]::new));
    }

    /** Runs any command, which must succeed, and returns its output. */
    static String exec(Path directory, String... command) throws Exception {
        Path log = Files.createTempFile(directory, "output", ".log");
        Process process = new ProcessBuilder(command)
                .directory(directory.toFile())
                .redirectErrorStream(true)
                .redirectOutput(log.toFile())
                .start();
        try {
            assertThat(process.waitFor(8, TimeUnit.MINUTES)).isTrue();
            assertThat(process.exitValue()).as(Files.readString(log)).isZero();
            return Files.readString(log);
        } finally {
            process.destroyForcibly();
        }
    }
}
