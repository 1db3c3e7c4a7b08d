package dev.mortise.lock.jdbc;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;

/** The MySQL installation that {@code ./verify} provides for the module and thorough tiers. */
final class MySql {
    static final List<String> SETTINGS =
            List.of("--mysqlx=OFF", "--performance-schema=OFF", "--innodb-redo-log-capacity=8M");

    private MySql() {}

    /** Drops the MySQL kinds if {@code mortise.skip-mysql} is set, as it is in the two CI tiers. */
    static <E extends Enum<E>> Stream<E> ifInTier(Stream<E> kinds) {
        return kinds.filter(kind -> !kind.name().startsWith("MYSQL") || !Boolean.getBoolean("mortise.skip-mysql"));
    }

    static String program() {
        String folder = System.getenv("MORTISE_TEST_MYSQL");
        if (folder == null) {
            String cache = System.getenv().getOrDefault("XDG_CACHE_HOME", System.getenv("HOME") + "/.cache");
            folder = cache + "/mortise-test/mysql";
        }
        Path program = Path.of(folder, "bin", "mysqld");
        if (!Files.isExecutable(program)) {
            throw new AssertionError(program + " is missing. Run ./verify lock-jdbc, or set MORTISE_TEST_MYSQL to the"
                    + " folder that has bin/mysqld");
        }
        return program.toString();
    }

    /** Initializes a MySQL data folder, as a {@link Template.Maker}. */
    static Path install() throws IOException {
        Path made = Files.createTempDirectory("mmys");
        List<String> command = new ArrayList<>(List.of(
                // Backdates the certificate that MySQL generates, or a client whose clock the kit sets back would
                // refuse it.
                "env",
                "FAKETIME_DONT_FAKE_MONOTONIC=1",
                "FAKETIME_FORCE_MONOTONIC_FIX=0",
                "faketime",
                "-f",
                "-30d",
                program(),
                "--no-defaults",
                "--initialize-insecure",
                "--datadir=" + made.resolve("data"),
                "--innodb-use-native-aio=0",
                "--innodb-redo-log-capacity=8M"));
        if (System.getProperty("user.name").equals("root")) {
            command.add("--user=root");
        }
        Template.run(command.toArray(String[]::new));
        return made;
    }
}
