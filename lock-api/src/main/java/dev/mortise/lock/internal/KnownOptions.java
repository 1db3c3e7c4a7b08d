package dev.mortise.lock.internal;

import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.BiConsumer;
import java.util.function.Function;

/** The options that a client and its backend declare. {@code O} is the SPI's type, which this package cannot name. */
public record KnownOptions<O>(List<O> own, List<O> ofBackend, Function<O, String> name, BiConsumer<O, String> parse) {
    /** Throws {@link IllegalArgumentException} for a wrong value, or an option that is not declared. */
    public void check(Map<String, String> given, String store) {
        Map<String, O> known = new TreeMap<>();
        own.forEach(option -> known.put(name.apply(option), option));
        ofBackend.forEach(option -> known.put(name.apply(option), option));
        given.forEach((key, value) -> {
            O option = known.get(key);
            if (option == null) {
                throw new IllegalArgumentException("unknown option " + Inputs.printable(key) + " for " + store
                        + "; known: " + String.join(", ", known.keySet()));
            }
            parse.accept(option, value);
        });
    }
}
