package dev.mortise.lock.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.mortise.lock.Thorough;
import dev.mortise.lock.cli.console.Failure;
import dev.mortise.lock.redis.RedisServer;
import dev.mortise.lock.tck.TcpProxy;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * Runs as other users than root. A database file is in a folder that all users can write, such as {@code /var/lock}, and
 * only its owner can write the file.
 */
@Thorough
class OtherUsersTest extends CommandTest {
    private static final int OWNER = 61001;
    private static final int READER = 61002;
    private static final int LIMITED = 61003;

    @BeforeEach
    void share() throws Exception {
        assumeTrue(
                "root".equals(System.getProperty("user.name")) && Files.isExecutable(Path.of("/usr/bin/setpriv")),
                "needs other users");
        Files.setPosixFilePermissions(folder, PosixFilePermissions.fromString("rwxrwxrwx"));
    }

    private static List<String> become(int user) {
        return List.of(
                "setpriv",
                "--reuid=" + user,
                "--regid=" + user,
                "--clear-groups",
                // The class path may be in root's home. This capability allows no writes.
                "--inh-caps=+dac_read_search",
                "--ambient-caps=+dac_read_search",
                "--securebits=+no_setuid_fixup");
    }

    private Mortise as(int user, String database, String arguments) throws Exception {
        List<String> words = new ArrayList<>(become(user));
        words.addAll(List.of(
                "sh",
                "-c",
                "umask 022; exec \"$@\" " + arguments.replaceFirst(" |$", " -o lease=1m -o call-timeout=15s "),
                "x"));
        words.addAll(Mortise.words());
        words.add(words.size() - 1, "-Dorg.sqlite.tmpdir=" + folder);
        ProcessBuilder builder = Mortise.builder(processes, folder).command(words);
        builder.environment().put("MORTISE_STORE", "jdbc:" + database + ":" + folder.resolve("locks"));
        return Mortise.start(folder, builder);
    }

    @ParameterizedTest
    @ValueSource(strings = {"sqlite", "h2"})
    void noCommandOfAReaderDisablesTheOwner(String database) throws Exception {
        Mortise first = as(OWNER, database, "run job -- true");
        assertThat(first.exit()).as(first.err()).isZero();
        for (String command : List.of("status job", "list", "mark job", "break job", "prune", "run job -- true")) {
            Mortise reader = as(READER, database, command);
            assertThat(reader.exit()).as(command).isEqualTo(Failure.UNAVAILABLE);
            assertThat(reader.err()).containsAnyOf("cannot write the file", "read-only");
        }
        Mortise next = as(OWNER, database, "run job -- true");
        assertThat(next.exit()).as(next.err()).isZero();
    }

    @Test
    void rootDoesNotCreateAnotherUsersDefaultStoreByLooking() throws Exception {
        Path state = Files.setAttribute(Files.createDirectory(folder.resolve("state")), "unix:uid", OWNER);
        assertThat(ends(Failure.UNAVAILABLE, "status", "job").err()).contains("run as that user");
        assertThat(state).isEmptyDirectory();
    }

    @Test
    void aReaderSeesTheHolder() throws Exception {
        as(OWNER, "sqlite", "run job -c 'echo in; exec sleep 600'").awaitOut("in");
        Mortise status = as(READER, "sqlite", "status job");
        assertThat(status.exit()).as(status.err()).isZero();
        assertThat(status.out()).contains("is held by");
    }

    /** A run looks for the 33 locks of a shared lock at once. The delay makes those reads overlap. */
    @Test
    void aUserWithFewThreadsRunsItsCommandOnRedis() throws Exception {
        try (RedisServer server = new RedisServer();
                TcpProxy proxy = new TcpProxy(server.port())) {
            proxy.delayReplies(Duration.ofMillis(100));
            List<String> words = new ArrayList<>(become(LIMITED));
            words.addAll(List.of("prlimit", "--nproc=45"));
            words.addAll(Mortise.words("run", "job", "-s", "redis://127.0.0.1:" + proxy.port(), "--", "echo", "ran"));
            Mortise run =
                    Mortise.start(folder, Mortise.builder(processes, folder).command(words));
            assertThat(run.exit()).as(run.err()).isZero();
            assertThat(run.out()).isEqualTo("ran\n");
        }
    }
}
