package dev.mortise.lock.cli.operator;

import com.google.gson.JsonArray;
import com.google.gson.JsonObject;
import dev.mortise.lock.Stakes;
import dev.mortise.lock.cli.console.Failure;
import dev.mortise.lock.cli.console.Json;
import dev.mortise.lock.cli.console.Text;
import dev.mortise.lock.internal.config.ClientOptions;
import dev.mortise.lock.spi.BackendProvider;
import dev.mortise.lock.spi.Guarantees;
import dev.mortise.lock.spi.Option;
import dev.mortise.lock.spi.Providers;
import dev.mortise.lock.spi.StoreEvent;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Stream;
import picocli.CommandLine.ParseResult;

/** {@code mortise stores}: the schemes on the class path, with their guarantees and options. */
public final class StoresCommand {
    private record Kind(Guarantees guarantees, List<Option<?>> options) {}

    private StoresCommand() {}

    public static int call(ParseResult parsed) throws Failure {
        String name = parsed.matchedPositionalValue(0, null);
        Stakes stakes = stakes(parsed.matchedOptionValue("--stakes", "low"));
        Providers providers = Providers.find();
        Map<String, Kind> kinds = new TreeMap<>();
        for (BackendProvider provider : providers.loaded()) {
            provider.schemes().forEach((scheme, declared) -> kinds.put(scheme, new Kind(declared, provider.options())));
        }
        for (String failed : providers.failed()) {
            Text.complain("cannot be loaded: " + failed);
        }
        if (name != null) {
            kinds.keySet().retainAll(named(name, kinds.keySet()));
        }
        kinds.values().removeIf(kind -> StoresTable.stakes(kind.guarantees()).compareTo(stakes) < 0);
        if (parsed.hasMatchedOption("--json")) {
            Json.print(kinds.entrySet().stream().map(kind -> json(kind.getKey(), kind.getValue())));
        } else if (kinds.isEmpty()) {
            System.out.println(
                    stakes == Stakes.LOW
                            ? "none: put a module such as lock-jdbc on the class path"
                            : "none suffices for these stakes; mortise stores lists all");
        } else if (name == null) {
            Map<String, Guarantees> rows = new TreeMap<>();
            kinds.forEach((scheme, kind) -> rows.put(scheme, kind.guarantees()));
            StoresTable.print(rows);
        } else {
            printDetails(kinds);
        }
        return 0;
    }

    private static Stakes stakes(String text) throws Failure {
        return switch (text.strip().toLowerCase(Locale.ROOT)) {
            case "low", "lo", "l" -> Stakes.LOW;
            case "medium", "med", "mid", "m" -> Stakes.MEDIUM;
            case "high", "hi", "h" -> Stakes.HIGH;
            default -> throw new Failure(Failure.USAGE, "--stakes must be low, medium or high");
        };
    }

    /** Accepts a scheme or a URI, with or without {@code jdbc:}, or the start of a scheme. */
    private static List<String> named(String text, Set<String> schemes) throws Failure {
        String name = text.strip().toLowerCase(Locale.ROOT);
        String word = bare(name).split(":", 2)[0];
        List<String> found =
                schemes.stream().filter(scheme -> bare(scheme).equals(word)).toList();
        if (found.isEmpty() && word.length() > 2) {
            found = schemes.stream()
                    .filter(scheme -> scheme.startsWith(word) || bare(scheme).startsWith(word))
                    .toList();
        }
        if (found.isEmpty()) {
            // The message omits the text, which may be a URI with a password.
            throw new Failure(Failure.USAGE, "unknown store; expected one of " + String.join(", ", schemes));
        }
        return found;
    }

    private static String bare(String scheme) {
        return scheme.replaceFirst("^jdbc:", "");
    }

    private static void printDetails(Map<String, Kind> kinds) {
        kinds.forEach((scheme, kind) -> {
            StoresTable.printDetails(scheme, kind.guarantees());
            kind.options().forEach(option -> System.out.println("  -o " + option));
        });
        System.out.println("every store");
        ClientOptions.ALL.forEach(option -> System.out.println("  -o " + option));
        System.out.println("  -o user, password, password-file: the login, where the store has one.");
    }

    private static JsonObject json(String scheme, Kind kind) {
        Guarantees guarantees = kind.guarantees();
        JsonObject json = new JsonObject();
        json.addProperty("scheme", scheme);
        json.addProperty("consistency", guarantees.consistency().name());
        json.add("exclusionSurvives", json(guarantees.exclusionSurvives()));
        json.add("tokensSurvive", json(guarantees.tokensSurvive()));
        json.addProperty("shortestLeaseMillis", guarantees.shortestLease().toMillis());
        json.addProperty("longestLeaseMillis", guarantees.longestLease().toMillis());
        json.addProperty("fair", guarantees.fair());
        json.addProperty("notifies", guarantees.notifies());
        json.addProperty("handover", guarantees.outlivesClient());
        json.addProperty("marks", guarantees.marks());
        json.addProperty("lists", guarantees.lists());
        JsonArray options = new JsonArray();
        Stream.concat(kind.options().stream(), ClientOptions.ALL.stream()).forEach(option -> options.add(json(option)));
        json.add("options", options);
        return json;
    }

    private static JsonArray json(Set<StoreEvent> events) {
        JsonArray json = new JsonArray();
        events.forEach(event -> json.add(event.name()));
        return json;
    }

    private static JsonObject json(Option<?> option) {
        JsonObject json = new JsonObject();
        json.addProperty("name", option.name());
        json.addProperty("type", option.type());
        json.addProperty("default", option.fallback().isEmpty() ? null : option.fallback());
        json.addProperty("description", option.sentence());
        return json;
    }
}
