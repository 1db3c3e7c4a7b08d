package dev.mortise.lock.cli;

import com.google.gson.JsonArray;
import com.google.gson.JsonObject;
import dev.mortise.lock.internal.ClientOptions;
import dev.mortise.lock.spi.BackendProvider;
import dev.mortise.lock.spi.Guarantees;
import dev.mortise.lock.spi.Option;
import dev.mortise.lock.spi.Providers;
import dev.mortise.lock.spi.StoreEvent;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Stream;

/** {@code mortise stores}: the schemes on the class path, with their guarantees and options. */
final class StoresCommand {
    private record Kind(Guarantees guarantees, List<Option<?>> options) {}

    private StoresCommand() {}

    static int call(boolean json) {
        Providers providers = Providers.find();
        Map<String, Kind> kinds = new TreeMap<>();
        for (BackendProvider provider : providers.loaded()) {
            provider.schemes().forEach((scheme, declared) -> kinds.put(scheme, new Kind(declared, provider.options())));
        }
        if (json) {
            JsonArray all = new JsonArray();
            kinds.forEach((scheme, kind) -> all.add(json(scheme, kind)));
            Json.print(all);
        } else {
            print(kinds);
        }
        for (String failed : providers.failed()) {
            Text.complain("cannot be loaded: " + failed);
        }
        return 0;
    }

    private static void print(Map<String, Kind> kinds) {
        kinds.forEach((scheme, kind) -> {
            System.out.println(scheme);
            System.out.println("  " + kind.guarantees());
            kind.options().forEach(option -> System.out.println("  -o " + option));
        });
        System.out.println("every store");
        ClientOptions.ALL.forEach(option -> System.out.println("  -o " + option));
        System.out.println("  -o user, password, password-file: the login, where the store has one.");
        if (kinds.isEmpty()) {
            System.out.println("none: put a module such as lock-jdbc on the class path");
        }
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
