package dev.mortise.lock;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Whoever could use a file before a fenced call can use it afterwards, and nobody else. The default umask is 077. */
@Thorough
class FileFenceUsersTest {
    /** The users 61001 and 61002 are in the group 61000, and 61003 is not. */
    private static final int ANN = 61001;

    private static final int BOB = 61002;
    private static final int STRANGER = 61003;

    @TempDir
    Path folder;

    private String umask = "077";

    /** Prints the file, and replaces it if there is a second argument. */
    static final class Caller {
        private Caller() {}

        public static void main(String[] args) throws IOException {
            FileFence fence = new FileFence(Path.of("data/file"));
            long token = Long.parseLong(args[0]);
            System.out.print(new String(fence.read(token).orElse(new byte[0]), StandardCharsets.UTF_8));
            if (args.length > 1) {
                fence.replace(token, args[1].getBytes(StandardCharsets.UTF_8));
            }
        }
    }

    @BeforeEach
    void installWhereEveryUserCanRead() throws Exception {
        assumeTrue(
                "root".equals(System.getProperty("user.name")) && Files.isExecutable(Path.of("/usr/bin/setpriv")),
                "needs other users");
        root("cp -r \"$TARGET/classes\" \"$TARGET/test-classes\" . && chmod -R a+rX . && mkdir data");
    }

    @ParameterizedTest
    @CsvSource({
        // the folder's owner and mode, the file's owner and mode, the first caller, the second
        "61001:61000, 750, 61001:61000, 640, 0, 61001",
        "61001:61001, 700, 61001:61001, 600, 0, 61001",
        "0:61000, 770, 61001:61000, 660, 61001, 61002",
        "0:61000, 2775, 61001:61000, 664, 61002, 61001",
        "0:0, 777, 61001:61000, 640, 61002, 61001",
        "0:0, 1777, 61001:61000, 640, 0, 61001",
        "0:0, 1777, 61002:61000, 660, 61002, 61002"
    })
    void usersTakeTurns(String folderOwner, String folderMode, String owner, String mode, int first, int second)
            throws Exception {
        create(folderOwner, folderMode, owner, mode);
        assertThat(fenced(first, "2 b")).isEqualTo("a");
        root("touch -d '8 days ago' data/file.fence/2");
        assertThat(fenced(second, "3 c")).isEqualTo("b");
        root("find data -type f -mtime +7 -delete");
        assertThat(fenced(first, "2")).contains("StaleTokenException");
        assertThat(fenced(first, "4")).isEqualTo("c");
        assertThat(as(first, "stat -c %a:%g data/file")).isEqualTo(mode + owner.substring(owner.indexOf(':')));
    }

    @Test
    void theGroupStillReadsAfterTheOwnersReplace() throws Exception {
        create("61001:61001", "755", "61001:61000", "640");
        assertThat(fenced(ANN, "2 b")).isEqualTo("a");
        assertThat(as(BOB, "cat data/file")).isEqualTo("b");
        assertThat(as(STRANGER, "cat data/file")).contains("Permission denied");
    }

    @Test
    void aNewFileGetsTheGroupThatItsFolderPassesOn() throws Exception {
        root("chown 0:61000 data && chmod 2770 data");
        assertThat(fenced(ANN, "2 b")).isEmpty();
        assertThat(as(BOB, "stat -c %g data/file")).isEqualTo("61000");
    }

    @Test
    void aCallerOutsideTheGroupReplacesTheFileAndOpensNothingToItsOwnGroup() throws Exception {
        create("61003:61000", "775", "61001:61000", "664");
        assertThat(fenced(STRANGER, "2 b")).isEqualTo("a");
        assertThat(as(ANN, "cat data/file")).isEqualTo("b");
        assertThat(as(ANN, "stat -c %a data/file.fence")).isEqualTo("755");
    }

    /** The stranger is an application, and Ann a web server, which reads through the group. */
    @ParameterizedTest
    @CsvSource({
        // the folder's mode, the umask, whether the group may write to the fence
        "2750, 022, false",
        "2750, 027, false",
        "2750, 077, false",
        "2750, 002, false",
        "2770, 022, true",
        "2770, 077, true",
        "2775, 027, true",
        "3770, 022, false"
    })
    void aCallerOutsideTheGroupKeepsTheGroupThatTheFolderPassesOn(String mode, String umask, boolean groupWrites)
            throws Exception {
        this.umask = umask;
        create("61003:61000", mode, "61003:61000", "640");
        assertThat(fenced(STRANGER, "2 b")).isEqualTo("a");
        assertThat(as(ANN, "cat data/file")).isEqualTo("b");
        assertThat(fenced(STRANGER, "1 c")).contains("StaleTokenException");
        assertThat(fenced(ANN, "3")).matches(groupWrites ? "b" : "(?s).*AccessDeniedException.*");
        assertThat(as(ANN, "ls -A data")).isEqualTo("file\nfile.fence");
    }

    @Test
    void aFileThatHasLostItsGroupKeepsItAfterChgrp() throws Exception {
        create("61003:61000", "2750", "61003:61003", "640");
        assertThat(fenced(STRANGER, "2 b")).isEqualTo("a");
        assertThat(as(ANN, "cat data/file")).contains("Permission denied");
        root("chmod g-s data/file.fence && chgrp 61000 data/file");
        assertThat(fenced(STRANGER, "3 c")).isEqualTo("b");
        assertThat(as(ANN, "cat data/file")).isEqualTo("c");
    }

    @Test
    void aStickyFolderOpensTheFenceOnlyToTheFilesWriters() throws Exception {
        create("0:0", "1777", "61001:61000", "664");
        assertThat(fenced(BOB, "2")).isEqualTo("a");
        assertThat(fenced(ANN, "3 b")).isEqualTo("a");
        assertThat(as(STRANGER, "touch data/file.fence/9")).contains("Permission denied");
    }

    private void create(String folderOwner, String folderMode, String owner, String mode) throws Exception {
        root("printf a >data/file && chown %s data && chmod %s data && chown %s data/file && chmod %s data/file"
                .formatted(folderOwner, folderMode, owner, mode));
    }

    private void root(String script) throws Exception {
        assertThat(as(0, script)).isEmpty();
    }

    private String fenced(int user, String arguments) throws Exception {
        return as(
                user,
                "\"$JAVA\" -XX:-UsePerfData -cp classes:test-classes '" + Caller.class.getName() + "' " + arguments);
    }

    private String as(int user, String script) throws Exception {
        ProcessBuilder builder = new ProcessBuilder(
                "setpriv",
                "--reuid=" + user,
                "--regid=" + user,
                user == ANN || user == BOB ? "--groups=61000" : "--clear-groups",
                "sh",
                "-c",
                "umask " + umask + "; " + script);
        builder.environment().clear();
        builder.environment().put("JAVA", System.getProperty("java.home") + "/bin/java");
        builder.environment().put("TARGET", Path.of("target").toAbsolutePath().toString());
        Process process =
                builder.directory(folder.toFile()).redirectErrorStream(true).start();
        String output = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        process.waitFor();
        return output.strip();
    }
}
