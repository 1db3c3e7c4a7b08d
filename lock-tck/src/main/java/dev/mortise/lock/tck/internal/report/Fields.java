package dev.mortise.lock.tck.internal.report;

import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/** An object of the JSON report, or a context of the page's template. It keeps the order of its fields. */
record Fields(Map<String, Object> values) {
    Fields() {
        this(new LinkedHashMap<>());
    }

    /** Adds or replaces a field, unless the value is null. */
    Fields with(String name, @Nullable Object value) {
        if (value != null) {
            values.put(name, value);
        }
        return this;
    }

    static <T> List<Object> each(Collection<T> all, Function<T, Object> shown) {
        return all.stream().map(shown).toList();
    }

    static String word(Enum<?> value) {
        return value.name().toLowerCase(Locale.ROOT);
    }
}
