package dev.mortise.lock.jdbc;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.ChildJvm;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.Thorough;
import java.nio.file.FileSystem;
import java.nio.file.FileSystems;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A fat jar whose service files were not merged has a driver's classes, but does not declare the driver. */
@Thorough
class FatJarTest {
    @Test
    void theErrorForALostServiceFileNamesTheServiceFiles(@TempDir Path folder) throws Exception {
        Path driver = Path.of(Class.forName("org.sqlite.JDBC")
                .getProtectionDomain()
                .getCodeSource()
                .getLocation()
                .toURI());
        try (FileSystem jar = FileSystems.newFileSystem(Files.copy(driver, folder.resolve("fat.jar")))) {
            Files.delete(jar.getPath("META-INF/services/java.sql.Driver"));
        }
        String classPath = ChildJvm.replaceJars(ChildJvm.CLASS_PATH, "sqlite-jdbc", folder.toString());

        try (ChildJvm application = ChildJvm.start(
                List.of("-cp", classPath), Application.class, "jdbc:sqlite:" + folder.resolve("locks.db"))) {
            application.finish(Duration.ofMinutes(1));
            assertThat(application.output())
                    .contains("no JDBC driver", "org.xerial:sqlite-jdbc", "merge the files in META-INF/services");
        }
    }

    static final class Application {
        public static void main(String[] arguments) {
            LockClient.connect(arguments[0]).close();
        }
    }
}
