package dev.mortise.lock.tck.testing;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import com.google.gson.JsonParser;
import dev.mortise.lock.TestLevel;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;

/** The table in docs/tck/conformance.md, which lists the only rules that each store may skip or fail. */
public final class ConformanceTable {
    /** One store of each kind. CI runs the kit on them with its faults, and plain {@code ./verify} without. */
    public static final Set<String> FULL_IN_CI = Set.of(
            "RedisTckTest", "RedlockTckTest", "ThreeMembersTckTest", "ZooKeeperTckTest", "PostgresAdvisoryTckTest");

    static final boolean SHORT_REQUESTED = Boolean.getBoolean("mortise.tck.short");

    /** A test runs in its module's folder, which is in the root or in {@code extras}. */
    static final Path FILE = Path.of(Files.exists(Path.of("../pom.xml")) ? ".." : "../..", "docs/tck/conformance.md");

    private static final Pattern RULE = Pattern.compile("\\d+\\.\\d+");

    /** The rules that the table abbreviates as "hand-over". */
    private static final String HAND_OVER = "7.1 7.2 7.3 7.4 7.5 7.9 7.14 9.10 9.11 9.12 9.13 9.14 9.15";

    /** One configuration of a store. */
    public record Row(
            String store, String module, String test, int passed, List<String> skipped, List<String> knownFailures) {
        /** Whether the current level gives this row the kit's short run at most. */
        public boolean runsShort() {
            return SHORT_REQUESTED || !firstFullRun().isIncluded();
        }

        private TestLevel firstFullRun() {
            return FULL_IN_CI.contains(test) ? TestLevel.FAULTS : TestLevel.THOROUGH;
        }

        boolean usesOwnClient() {
            return store.contains(OwnClientStore.OVER);
        }

        /** Fails unless the report matches this row and includes generated tests. */
        public void check(JsonObject report) {
            assertThat(rules(report, "failed")).as("%s: broken rules", store).isEmpty();
            assertThat(rules(report, "known").keySet())
                    .as("%s: known failures, against the table in docs/tck/conformance.md", store)
                    .isSubsetOf(knownFailures);
            Map<String, String> untested = rules(report, "skipped");
            Set<String> held = new HashSet<>(rules(report, "passed").keySet());
            // The thorough level checks the load test, and a known failure may depend on timing.
            if (!skipped.contains("8.6") && untested.remove("8.6", "mortise.tck.skip-load is set")) {
                held.add("8.6");
            }
            knownFailures.forEach(held::remove);
            assertThat(untested.keySet())
                    .as(
                            "%s: skipped rules, against the table in docs/tck/conformance.md; the reasons: %s",
                            store, untested)
                    .containsExactlyInAnyOrderElementsOf(skipped);
            assertThat(held)
                    .as("%s: passed rules, against the table in docs/tck/conformance.md", store)
                    .hasSize(passed);
            JsonObject run = report.getAsJsonObject("run");
            assertThat(run.get("generatedScenarios").getAsInt())
                    .as("%s: generated scenarios", store)
                    .isPositive();
            // Neither an application's client nor memory can be shared with client processes.
            if (!usesOwnClient() && !module.equals("lock-tck")) {
                assertThat(run.get("generatedSchedules").getAsInt())
                        .as("%s: generated schedules", store)
                        .isPositive();
                assertThat(report.get("serverVersion").getAsString())
                        .as("%s: the version that the backend reports", store)
                        .containsPattern("^\\w+ \\d+\\.\\d+");
            }
        }
    }

    private ConformanceTable() {}

    public static List<Row> rows() throws IOException {
        return Files.readAllLines(FILE).stream()
                .dropWhile(line -> !line.startsWith("<!-- conformance"))
                .takeWhile(line -> !line.startsWith("<!-- /conformance"))
                .filter(line -> line.startsWith("|"))
                .skip(2)
                .map(line -> line.replace("`", "").split(" *\\| *", -1))
                .map(cells -> new Row(
                        cells[1], cells[2], cells[3], Integer.parseInt(cells[4]), numbers(cells[5]), numbers(cells[6])))
                .toList();
    }

    static Row rowOf(Class<?> test) {
        try {
            return rows().stream()
                    .filter(row -> row.test().equals(test.getSimpleName()))
                    .findAny()
                    .orElseThrow(() ->
                            new AssertionError("add a row for " + test + " to the table in docs/tck/conformance.md"));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private static List<String> numbers(String cell) {
        String rules = cell.replace("hand-over", HAND_OVER);
        return RULE.matcher(rules).results().map(MatchResult::group).toList();
    }

    /** Checks a JSON report against its row and returns the row. Empty if the run judged selected rules only. */
    public static Optional<Row> check(Path file) throws IOException {
        JsonObject report = JsonParser.parseString(Files.readString(file)).getAsJsonObject();
        if (!report.get("complete").getAsBoolean()) {
            return Optional.empty();
        }
        String store = report.getAsJsonObject("store").get("store").getAsString();
        Row row = rows().stream()
                .filter(each -> each.store().equals(store))
                .findAny()
                .orElseThrow(() ->
                        new AssertionError("add a row for '" + store + "' to the table in docs/tck/conformance.md"));
        row.check(report);
        return Optional.of(row);
    }

    /** The rules with this verdict, each with its reason if it has one. */
    private static Map<String, String> rules(JsonObject report, String verdict) {
        Map<String, String> rules = new LinkedHashMap<>();
        for (JsonElement chapter : report.getAsJsonArray("chapters")) {
            for (JsonElement each : chapter.getAsJsonObject().getAsJsonArray("rules")) {
                JsonObject rule = each.getAsJsonObject();
                if (rule.get("verdict").getAsString().equals(verdict)) {
                    rules.put(
                            rule.get("rule").getAsString(),
                            rule.has("reason") ? rule.get("reason").getAsString() : "");
                }
            }
        }
        return rules;
    }
}
