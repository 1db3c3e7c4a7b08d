package dev.mortise.lock.spring;

import dev.mortise.lock.Stakes;
import dev.mortise.lock.spi.Claim;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;
import org.springframework.boot.context.properties.bind.Bindable;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.core.env.ConfigurableEnvironment;
import org.springframework.core.env.EnumerablePropertySource;
import org.springframework.core.env.PropertySource;
import org.springframework.core.env.StandardEnvironment;

/** The properties under {@code mortise}. Text that is not set is empty. */
final class MortiseProperties {
    static final List<String> NAMES = List.of("uri", "data-source", "stakes", "options");

    private final Binder binder;

    MortiseProperties(ConfigurableEnvironment environment) {
        binder = Binder.get(environment);
        for (PropertySource<?> source : environment.getPropertySources()) {
            if (source instanceof EnumerablePropertySource<?> names
                    && !source.getName().equals(StandardEnvironment.SYSTEM_PROPERTIES_PROPERTY_SOURCE_NAME)) {
                Arrays.stream(names.getPropertyNames()).forEach(MortiseProperties::requireKnown);
            }
        }
    }

    /** A mistyped {@code mortise.stakes} would otherwise turn its check off. */
    private static void requireKnown(String property) {
        String[] parts = property.split("[.\\[]", 3);
        if (parts.length > 1
                && parts[0].equals("mortise")
                && NAMES.stream().noneMatch(name -> relaxed(name).equals(relaxed(parts[1])))) {
            throw new MortiseConfigurationException(
                    "The property " + Claim.printable(property) + " is unknown",
                    "Use mortise.uri, mortise.data-source or mortise.stakes. Options such as lease, user and password go"
                            + " under mortise.options.",
                    null);
        }
    }

    private static String relaxed(String name) {
        return name.replaceAll("[-_]", "").toLowerCase(Locale.ROOT);
    }

    String uri() {
        return text("uri");
    }

    String dataSource() {
        return text("data-source");
    }

    Stakes stakes() {
        String text = text("stakes").toUpperCase(Locale.ROOT);
        try {
            return text.isEmpty() ? Stakes.LOW : Stakes.valueOf(text);
        } catch (IllegalArgumentException e) {
            throw new MortiseConfigurationException(
                    "mortise.stakes has an unknown value", "Set it to low, medium or high.", null);
        }
    }

    /** {@code MORTISE_OPTIONS_CALL_TIMEOUT} arrives as {@code call.timeout}, and becomes {@code call-timeout}. */
    Map<String, String> options() {
        Map<String, String> options = new TreeMap<>();
        binder.bind("mortise.options", Bindable.mapOf(String.class, String.class))
                .ifBound(bound -> bound.forEach((name, value) -> options.putIfAbsent(name.replace('.', '-'), value)));
        return options;
    }

    private String text(String name) {
        return binder.bind("mortise." + name, String.class).orElseGet(() -> "").strip();
    }
}
