package dev.mortise.lock.cli;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.gson.JsonParser;
import dev.mortise.lock.Lease;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.Outcome;
import dev.mortise.lock.Thorough;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.PreparedStatement;
import java.sql.Statement;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** What {@code mortise list} prints can be pasted into a shell, and fits the launchers' heap. */
@Thorough
class ListTest extends CommandTest {
    private static final List<String> NAMES = Stream.of(
                    "plain/1#once",
                    "a\nb\n",
                    "a\\u000ab",
                    "\\\t\\\\",
                    " it's \"$HOME\" `x` *!",
                    "-s",
                    "--",
                    "--escaped=x",
                    "#x",
                    "~",
                    "gr\u00f6\u00df \ud83d\udd12",
                    "\0\u202e\udb40\udc01")
            .sorted()
            .toList();

    private String store() {
        return "jdbc:sqlite:" + folder.resolve("locks.db");
    }

    private String shell(String locale, String words) throws Exception {
        // A file keeps the test's own locale out of it.
        Path script = Files.writeString(folder.resolve("script"), "\"$@\" " + words + " -s " + store());
        ProcessBuilder builder = Mortise.builder(processes, folder);
        builder.command().addAll(0, List.of("sh", script.toString()));
        builder.environment().put("LC_ALL", locale);
        Mortise run = Mortise.start(folder, builder);
        assertThat(run.exit()).as(run::err).isZero();
        return run.out();
    }

    private List<String> words(String locale) throws Exception {
        List<String> table = shell(locale, "list").lines().toList();
        return table.stream()
                .skip(1)
                .map(row -> row.substring(table.get(0).indexOf("NAME")))
                .toList();
    }

    @ParameterizedTest
    @ValueSource(strings = {"C", "C.UTF-8"})
    void everyPrintedNameSelectsItsLock(String locale) throws Exception {
        try (LockClient client = LockClient.connect(store())) {
            for (String name : NAMES) {
                assertThat(client.lock(name).tryReserve(Duration.ofHours(1))).isPresent();
            }
            List<String> words = words(locale);
            assertThat(words).hasSameSizeAs(NAMES).contains("plain/1#once");
            for (int i = 0; i < NAMES.size(); i++) {
                shell(locale, "break " + words.get(i));
                assertThat(client.holders("", 100).keySet())
                        .containsExactlyElementsOf(NAMES.subList(i + 1, NAMES.size()));
            }
        }
    }

    @Test
    void anOldLockShowsItsAgeAndLongTimesAreReadable() throws Exception {
        Instant since = Instant.now().minus(Duration.ofMinutes(125)).truncatedTo(ChronoUnit.SECONDS);
        try (LockClient client = LockClient.connect(store());
                Connection connection = DriverManager.getConnection(store());
                Statement sql = connection.createStatement()) {
            var _ = client.lock("stuck")
                    .withLease(Duration.ofMinutes(30))
                    .acquire()
                    .detach();
            var _ = client.lock("unknown")
                    .withLease(Duration.ofMinutes(9))
                    .acquire()
                    .detach();
            assertThat(client.once("x", Duration.ofDays(3)).run(lease -> {})).isEqualTo(Outcome.RAN);
            sql.execute("UPDATE mortise_lock SET token = " + since.toEpochMilli() * 1000 + " WHERE name = 'stuck'");
            sql.execute("UPDATE mortise_lock SET token = token + 3600000000 WHERE name = 'unknown'");
        }
        assertThat(shell("C", "list").lines())
                .satisfiesExactly(
                        row -> assertThat(row).matches(" *TOKEN +REMAINING +AGE +OWNER +STATE +NAME"),
                        row -> assertThat(row).matches(" *\\d+ +2\\dm\\d+s +2h\\dm .* stuck"),
                        row -> assertThat(row).matches(" *\\d+ +\\d{3}\\.\\ds +- .* unknown"),
                        row -> assertThat(row).matches(" *\\d+ +2d23h +[\\d.]+s .* x#once"));
        assertThat(shell("C", "status stuck")).containsPattern("; it has been held for 2h\\dm\n");
        assertThat(shell("C", "status unknown")).doesNotContain("it has been");
        assertThat(shell("C", "list --json stuck")).contains("\"since\":\"" + since + "\"");
        assertThat(shell("C", "status --json unknown"))
                .contains("remainingMillis")
                .doesNotContain("since");
    }

    @Test
    void statusAndMarkTakeAPrintedName() throws Exception {
        try (LockClient client = LockClient.connect(store());
                Lease lease = client.lock("a\nb").acquire()) {
            String word = words("C").get(0);
            assertThat(shell("C", "status " + word)).startsWith("'a\\u000ab' is held");
            assertThat(JsonParser.parseString(shell("C", "mark --json " + word))
                            .getAsJsonObject()
                            .get("name")
                            .getAsString())
                    .isEqualTo(lease.name());
            assertThat(shell("C", "status 'a\\u000ab'")).contains("is free");
        }
        assertThat(ends(64, "status", "--escaped=a\\b").err()).contains("backslash");
        assertThat(ends(64, "status", "a", "--escaped=a").err()).contains("two names");
    }

    @ParameterizedTest
    @ValueSource(ints = {1, 504})
    @Thorough("lists 100,000 locks")
    void theLargestListFitsTheHeap(int length) throws Exception {
        // One character beyond Latin-1 doubles the size of a string.
        String name = "x".repeat(length) + "\u0416";
        try (LockClient client = LockClient.connect(store());
                Lease model = client.lock(name).withLease(Duration.ofHours(1)).acquire();
                Connection connection = DriverManager.getConnection(store());
                PreparedStatement copy = connection.prepareStatement("""
                        WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 100000)
                        INSERT INTO mortise_lock SELECT name || i, format, strategy, token, owner, lease_ms, until_ms
                        FROM n, mortise_lock""")) {
            assertThat(copy.executeUpdate()).isEqualTo(100_000);
            assertThat(model.release()).isTrue();
        }
        String heap = heap("src/archive/bin/mortise");
        assertThat(heap("../../mortise")).isEqualTo(heap);
        assertThat(countHeld(heap, "--json")).isEqualTo("100000");
        assertThat(countHeld(heap, "x")).isEqualTo("100000");
    }

    private static String heap(String launcher) throws Exception {
        Matcher heap = Pattern.compile("-Xms\\w+ (-Xmx\\w+)").matcher(Files.readString(Path.of(launcher)));
        assertThat(heap.find()).isTrue();
        return heap.group(1);
    }

    private String countHeld(String heap, String argument) throws Exception {
        ProcessBuilder builder = Mortise.builder(processes, folder, "list", argument, "--limit=100000", "-s", store());
        builder.command().replaceAll(word -> word.startsWith("-Xmx") ? heap : word);
        builder.command()
                .addAll(0, List.of("sh", "-c", "\"$@\" | tr , '\\n' | grep -c -e ' held ' -e '\"held\":'", "sh"));
        Mortise list = Mortise.start(folder, builder);
        assertThat(list.exit()).as(list::err).isZero();
        assertThat(list.err()).isEmpty();
        return list.out().strip();
    }
}
