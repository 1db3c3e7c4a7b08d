package dev.mortise.lock.jdbc;

import dev.mortise.lock.TestLevel;
import dev.mortise.lock.tck.testing.CondaPrograms;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;

/** The MySQL installation that {@code ./verify} provides. */
final class MySql {
    static final List<String> SETTINGS =
            List.of("--mysqlx=OFF", "--performance-schema=OFF", "--innodb-redo-log-capacity=8M");

    private MySql() {}

    /** Drops the MySQL kinds below the thorough level. */
    static <E extends Enum<E>> Stream<E> ifAtLevel(Stream<E> kinds) {
        return kinds.filter(kind -> !kind.name().startsWith("MYSQL") || TestLevel.THOROUGH.isIncluded());
    }

    static String program() {
        return CondaPrograms.find("mysql", "mysqld");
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
