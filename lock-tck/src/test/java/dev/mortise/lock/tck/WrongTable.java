package dev.mortise.lock.tck;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;

/** Collects how each deliberate bug was found, and writes that as a Markdown table in {@code target}. */
final class WrongTable<W extends Enum<W>> {
    private final Path file;
    private final Map<W, String> rows = new TreeMap<>();

    WrongTable(String fileName) {
        file = Path.of("target", fileName);
    }

    /**
     * Adds the row of one bug.
     *
     * @param needed the number of scenarios until the bug was found, or the kind of test that found it
     * @param shortest the shrunk scenario; empty if there is none
     */
    void row(W bug, String what, String rule, String needed, String shortest) {
        String name = bug.name().toLowerCase(Locale.ROOT).replace('_', ' ');
        rows.put(bug, "| " + String.join(" | ", name, what, rule, needed, shortest) + " |");
    }

    void write() throws IOException {
        List<String> lines = new ArrayList<>(List.of(
                "| bug | what is wrong | rule that finds it | needed | shortest scenario |", "|---|---|---|---|---|"));
        lines.addAll(rows.values());
        Files.write(file, lines);
    }
}
