package dev.mortise.examples;

import dev.mortise.lock.LockException;
import dev.mortise.lock.LockStores;
import dev.mortise.lock.Stakes;
import dev.mortise.lock.spi.BackendProvider;
import java.util.Map;
import java.util.ServiceLoader;
import java.util.TreeMap;

/** Lists the backends on the class path, and shows which of the given stores each level of stakes gets. */
public final class ByStakes {
    private ByStakes() {}

    public static void main(String[] args) throws Exception {
        Options.run(args, Map.of(), options -> {
            System.out.println("The URI schemes that ServiceLoader has found, and their consistency:");
            Map<String, Object> schemes = new TreeMap<>();
            for (BackendProvider provider : ServiceLoader.load(BackendProvider.class)) {
                provider.schemes().forEach((scheme, guarantees) -> schemes.put(scheme, guarantees.consistency()));
            }
            schemes.forEach((scheme, consistency) -> System.out.printf("  %-16s %s%n", scheme, consistency));

            try (LockStores stores = LockStores.of(options.stores().toArray(String[]::new))) {
                System.out.println(
                        "Each level gets the weakest given store that suffices. Give several with --store URI --store URI.");
                for (Stakes stakes : Stakes.values()) {
                    System.out.printf("  %-6s  %s%n", stakes, choice(stores, stakes));
                }
            }
        });
    }

    private static String choice(LockStores stores, Stakes stakes) {
        try {
            return stores.at(stakes).toString();
        } catch (LockException e) {
            // No store is strong enough, or the chosen one cannot be reached. There is no fallback.
            return "none: " + e.getMessage();
        }
    }
}
