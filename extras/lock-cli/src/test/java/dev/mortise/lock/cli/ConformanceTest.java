package dev.mortise.lock.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.gson.JsonObject;
import com.google.gson.JsonParser;
import dev.mortise.lock.tck.testing.ConformanceTable;
import dev.mortise.lock.tck.testing.ConformanceTable.Row;
import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

/** Compares the conformance table with the kit's reports. The store modules are tested before this one. */
class ConformanceTest {
    /** Each run checks its own row; this finds rows that no run supports. */
    @Test
    void everyRowHasAMatchingReport() throws IOException {
        List<Row> rows = ConformanceTable.rows();
        List<String> modules = rows.stream().map(Row::module).distinct().toList();
        assertThat(modules)
                .containsExactlyInAnyOrder(
                        "lock-redis",
                        "lock-redlock",
                        "lock-jdbc",
                        "lock-etcd",
                        "lock-zookeeper",
                        "extras/lock-mongodb",
                        "lock-tck");
        List<Row> reported = new ArrayList<>();
        for (Row row : rows) {
            Path module = Path.of("../..", row.module());
            assertThat(module.resolve("pom.xml")).exists();
            // A module has no reports unless this build, or an earlier one, has tested it.
            Path folder = module.resolve("target/lock-tck");
            if (Files.isDirectory(folder)) {
                // The kit's own model stores leave reports too, and have no row.
                try (DirectoryStream<Path> files = Files.newDirectoryStream(folder, "*." + row.test() + ".json")) {
                    for (Path file : files) {
                        ConformanceTable.check(file).ifPresent(reported::add);
                    }
                }
            }
        }
        if (System.getProperty("mortise.only") == null) {
            assertThat(reported)
                    .containsExactlyInAnyOrderElementsOf(
                            rows.stream().filter(row -> !row.runsShort()).toList());
        }
    }

    @Test
    void plainVerifyAndCiSelectTheSameRows() throws IOException {
        List<String> selected = ConformanceTable.rows().stream()
                .filter(row -> ConformanceTable.FULL_IN_CI.contains(row.test()))
                .map(row -> row.module() + ":" + row.test())
                .toList();
        assertThat(Files.readAllLines(Path.of("../../verify")))
                .filteredOn(line -> line.matches("lock-\\w+:\\w+"))
                .hasSameSizeAs(ConformanceTable.FULL_IN_CI)
                .hasSameElementsAs(selected);
    }

    private static JsonObject report(String passed, String skipped, int generated) {
        return JsonParser.parseString("""
                {"serverVersion": "Redis 7.0", "run": {"generatedScenarios": %d, "generatedSchedules": 1},
                 "chapters": [{"rules": [{"rule": "%s", "verdict": "passed"},
                                         {"rule": "%s", "verdict": "skipped", "reason": "too slow"}]}]}
                """.formatted(generated, passed, skipped)).getAsJsonObject();
    }

    @Test
    void onlyListedSkipsPass() {
        Row row = new Row("store", "module", "test", 1, List.of("7.1"), List.of());
        row.check(report("1.1", "7.1", 40));
        assertThatThrownBy(() -> row.check(report("7.1", "1.1", 40)))
                .hasMessageContainingAll("skipped rules", "1.1", "too slow");
    }

    @Test
    void aSkipInARowWithoutSkipsNamesItsRuleAndReason() {
        Row row = new Row("store", "module", "test", 1, List.of(), List.of());
        assertThatThrownBy(() -> row.check(report("7.1", "1.1", 40))).hasMessageContainingAll("1.1", "too slow");
    }

    @Test
    void runWithoutGeneratedScenariosFails() {
        Row row = new Row("store", "module", "test", 1, List.of("7.1"), List.of());
        assertThatThrownBy(() -> row.check(report("1.1", "7.1", 0))).hasMessageContaining("generated scenarios");
    }

    @Test
    void onlyListedKnownFailuresPass() {
        JsonObject known = JsonParser.parseString(
                        report("1.1", "8.5", 40).toString().replace("skipped", "known"))
                .getAsJsonObject();
        new Row("store", "module", "test", 1, List.of(), List.of("8.5")).check(known);
        assertThatThrownBy(() -> new Row("store", "module", "test", 1, List.of(), List.of()).check(known))
                .hasMessageContaining("known failures");
    }
}
