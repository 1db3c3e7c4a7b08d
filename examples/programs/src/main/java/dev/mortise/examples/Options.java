package dev.mortise.examples;

import dev.mortise.lock.LockClient;
import dev.mortise.lock.LockException;
import dev.mortise.lock.LockStores;
import dev.mortise.lock.Stakes;
import dev.mortise.lock.spi.Option;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.SQLException;
import java.time.DateTimeException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/** The command line of an example: pairs of {@code --name value}. */
final class Options {
    interface Program {
        void run(Options options) throws Exception;
    }

    private final Map<String, String> values;
    private final List<String> stores;

    private Options(Map<String, String> values, List<String> stores) {
        this.values = values;
        this.stores = stores;
    }

    /** Runs a program that has these options besides {@code --store} and {@code --data}. */
    static void run(String[] args, Map<String, String> defaults, Program program) throws Exception {
        Map<String, String> values = new TreeMap<>(defaults);
        values.put("--store", "");
        values.put("--data", System.getProperty("examples.data", "example-data"));
        if (List.of(args).contains("--help") || List.of(args).contains("-h")) {
            System.out.println("The options, with their defaults. examples/README.md describes the programs.");
            values.forEach((name, value) -> System.out.println("  " + name + " " + value));
            return;
        }
        List<String> stores = new ArrayList<>();
        try {
            for (int i = 0; i < args.length; i++) {
                String[] pair = args[i].split("=", 2);
                if (!values.containsKey(pair[0]) || (pair.length == 1 && i + 1 == args.length)) {
                    throw new IllegalArgumentException("the options are " + values.keySet() + ", each with a value");
                }
                values.put(pair[0], pair.length == 2 ? pair[1] : args[++i]);
                if (pair[0].equals("--store")) {
                    stores.add(values.get("--store"));
                }
            }
            program.run(new Options(values, stores));
        } catch (IllegalArgumentException | IllegalStateException | LockException | IOException | DateTimeException e) {
            System.err.println("error: " + e.getMessage());
            System.exit(1);
        }
    }

    String text(String name) {
        return values.getOrDefault(name, "");
    }

    Duration duration(String name) {
        return Option.duration(name, "", "").parse(text(name));
    }

    int number(String name) {
        return Option.number(name, 0, 0, 65_535, "").parse(text(name));
    }

    LockClient connect() throws IOException {
        String store = text("--store");
        return LockClient.connect(store.isEmpty() ? defaultStore() : store);
    }

    /** Every {@code --store}, for a program that takes several. */
    List<String> stores() throws IOException {
        return stores.isEmpty() ? List.of(defaultStore()) : stores;
    }

    private String defaultStore() throws IOException {
        return "jdbc:sqlite:" + folder().resolve("locks.db");
    }

    /** Fails now, and not in the first request, if the store has no hand-over. */
    LockClient connectWithHandover() throws IOException {
        return LockStores.of(connect()).withHandover(Stakes.LOW);
    }

    /** One file per store, because tokens of different stores cannot be compared. The query is not part of its identity. */
    Database database(String table) throws IOException, SQLException {
        int store = text("--store").replaceFirst("\\?.*", "").hashCode();
        return new Database(folder().resolve("data-" + Integer.toHexString(store) + ".db"), table);
    }

    Path folder() throws IOException {
        return Files.createDirectories(Path.of(text("--data")));
    }
}
