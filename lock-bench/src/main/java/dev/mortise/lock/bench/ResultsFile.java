package dev.mortise.lock.bench;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.List;
import java.util.TreeMap;

/** The results of one run as tab-separated lines: scenario, peer, round, key, value. */
final class ResultsFile {
    private static final String COMMAND = "command:";
    private static final String FAILURE = "failure";

    private ResultsFile() {}

    static void write(Results results, Path file) throws IOException {
        List<String> lines = new ArrayList<>();
        for (Results.Row row : results.rows()) {
            String start = row.scenario.name() + "\t" + row.peer.name() + "\t";
            for (int i = 0; i < row.rounds.size(); i++) {
                String round = start + i + "\t";
                row.rounds.get(i).values().forEach((measure, value) -> lines.add(round + measure + "\t" + value));
                row.rounds.get(i).commands().forEach((name, value) -> lines.add(round + COMMAND + name + "\t" + value));
            }
            if (row.failure != null) {
                lines.add(start + "0\t" + FAILURE + "\t" + row.failure.replaceAll("\\s", " "));
            }
        }
        Files.write(file, lines);
    }

    static Results read(Path file) throws IOException {
        Results results = new Results();
        List<String> lines = Files.readAllLines(file);
        for (int i = 0; i < lines.size(); i++) {
            try {
                add(results, lines.get(i).split("\t", 5));
            } catch (IllegalArgumentException | IndexOutOfBoundsException e) {
                throw new IOException(file + ", line " + (i + 1) + ": not a result; use a file written by --save", e);
            }
        }
        return results;
    }

    private static void add(Results results, String[] fields) {
        Results.Row row = results.row(Scenario.valueOf(fields[0]), Peer.valueOf(fields[1]));
        int round = Integer.parseInt(fields[2]);
        String key = fields[3];
        if (key.equals(FAILURE)) {
            row.failure = fields[4];
            return;
        }
        if (round == row.rounds.size()) {
            row.rounds.add(new Sample(new EnumMap<>(Measure.class), new TreeMap<>()));
        }
        Sample sample = row.rounds.get(round);
        if (key.startsWith(COMMAND)) {
            sample.commands().put(key.substring(COMMAND.length()), Double.valueOf(fields[4]));
        } else {
            sample.values().put(Measure.valueOf(key), Double.valueOf(fields[4]));
        }
    }
}
