package dev.mortise.lock.cli.operator;

import dev.mortise.lock.Stakes;
import dev.mortise.lock.spi.Guarantees;
import dev.mortise.lock.spi.StoreEvent;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.EnumSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.function.Function;
import java.util.stream.Stream;

/** Puts the stores' declared guarantees into plain words. */
final class StoresTable {
    private StoresTable() {}

    /** Returns the highest stakes for which the store suffices. */
    static Stakes stakes(Guarantees store) {
        return Stream.of(Stakes.values())
                .filter(stakes -> store.consistency().compareTo(stakes.least()) >= 0)
                .max(Comparator.naturalOrder())
                .orElseThrow();
    }

    /** Prints a row for each store. What all of them have is said once, below the table. */
    static void print(Map<String, Guarantees> stores) {
        List<String> allSurvive = common(stores.values(), StoresTable::survives);
        List<String> allOffer = common(stores.values(), StoresTable::features);
        List<List<String>> rows = new ArrayList<>();
        rows.add(List.of("STORE", "STAKES", "SURVIVES", "FEATURES"));
        stores.entrySet().stream()
                .sorted(Comparator.comparing(store -> stakes(store.getValue())))
                .forEach(store -> rows.add(List.of(
                        store.getKey(),
                        word(store.getValue())
                                + (store.getValue().contradiction().isPresent() ? "*" : ""),
                        join(survives(store.getValue()), allSurvive),
                        join(features(store.getValue()), allOffer))));
        String format = "%-" + width(rows, 0) + "s  %-" + width(rows, 1) + "s  %-" + width(rows, 2) + "s  %s%n";
        rows.forEach(row -> System.out.printf(format, row.toArray()));
        System.out.println();
        if (stores.values().stream().anyMatch(store -> store.contradiction().isPresent())) {
            System.out.println("* It survives less than these stakes require.");
        }
        if (!allSurvive.isEmpty()) {
            System.out.println("All of these survive: " + String.join(", ", allSurvive) + ".");
        }
        if (!allOffer.isEmpty()) {
            System.out.println("All of these offer: " + String.join(", ", allOffer) + ".");
        }
        System.out.println("Stakes: two holders at once would be a nuisance (low), costly (medium) or severe (high).");
        System.out.println("mortise stores NAME prints a store's details and options.");
    }

    static void printDetails(String scheme, Guarantees store) {
        System.out.println(scheme);
        System.out.println("  stakes:       up to " + word(store)
                + (store.contradiction().isPresent() ? ", but it survives less than these stakes require" : ""));
        System.out.println("  survives:     " + join(survives(store), List.of()));
        System.out.println("  tokens keep their order through: " + tokensSurvive(store));
        System.out.println("  features:     " + join(features(store), List.of()));
        System.out.println("  leases:       " + words(store.shortestLease()) + " to " + words(store.longestLease()));
    }

    /** After a loss of data only the clock keeps tokens growing, so those two events come last, with that limit. */
    private static String tokensSurvive(Guarantees store) {
        Set<StoreEvent> pair = EnumSet.of(StoreEvent.RESTART_WITHOUT_DATA, StoreEvent.STORE_CLOCK_STEP);
        List<String> all = words(store.tokensSurvive());
        if (!store.tokensSurvive().containsAll(pair)) {
            return join(all, List.of());
        }
        List<String> ordered = new ArrayList<>(all);
        ordered.removeAll(words(pair));
        ordered.add(String.join(" or ", words(pair)) + ", but not both together");
        return String.join(", ", ordered);
    }

    private static String word(Guarantees store) {
        return stakes(store).name().toLowerCase(Locale.ROOT);
    }

    private static List<String> survives(Guarantees store) {
        return words(store.exclusionSurvives());
    }

    private static List<String> words(Set<StoreEvent> events) {
        return events.stream()
                .map(event -> switch (event) {
                    case RELEASE_AND_EXPIRY -> "lease expiry";
                    case CLIENT_CRASH -> "client crash";
                    case CONNECTION_LOSS -> "lost connection";
                    case STORE_RESTART -> "restart";
                    case RESTART_WITHOUT_DATA -> "data loss";
                    case FAILOVER -> "failover";
                    case MINORITY_LOSS -> "loss of a minority";
                    case STORE_CLOCK_STEP -> "clock jump";
                })
                .toList();
    }

    private static String words(Duration time) {
        long millis = time.toMillis();
        long[] sizes = {86_400_000, 3_600_000, 60_000, 1000};
        String[] units = {time.toDays() == 1 ? " day" : " days", " h", " min", " s"};
        for (int i = 0; i < sizes.length; i++) {
            if (millis % sizes[i] == 0) {
                return millis / sizes[i] + units[i];
            }
        }
        return millis + " ms";
    }

    private static List<String> features(Guarantees store) {
        return Stream.of(
                        store.fair() ? "fair queue" : "",
                        store.notifies() ? "notifies" : "",
                        store.outlivesClient() ? "reservations, break" : "",
                        store.marks() ? "jobs" : "",
                        store.lists() ? "list" : "")
                .filter(feature -> !feature.isEmpty())
                .toList();
    }

    /** Returns what sets no store apart, and would only widen the table. */
    private static List<String> common(Collection<Guarantees> stores, Function<Guarantees, List<String>> words) {
        List<String> usual = List.of("lease expiry", "client crash", "lost connection", "jobs", "list");
        return usual.stream()
                .filter(word -> stores.stream().map(words).allMatch(has -> has.contains(word)))
                .toList();
    }

    private static String join(List<String> words, List<String> except) {
        List<String> rest =
                words.stream().filter(word -> !except.contains(word)).toList();
        return rest.isEmpty() ? "-" : String.join(", ", rest);
    }

    private static int width(List<List<String>> rows, int column) {
        return rows.stream().mapToInt(row -> row.get(column).length()).max().orElseThrow();
    }
}
