package dev.mortise.lock.internal;

import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.function.Predicate;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/**
 * Where the URIs of MongoDB, H2 and MariaDB differ from the general syntax. This is in the core, and not in their
 * providers, because the command line must hide a URI's secrets even if no provider is loaded.
 */
public enum DriverSyntax {
    GENERAL,

    /** Users copy these URIs from their driver, which ignores the case of names, and accepts more separators. */
    MONGODB {
        @Override
        String separator() {
            return "&|;(?=[\\w-]+=)";
        }
    },

    /** H2 has its own settings, each after a semicolon. */
    H2 {
        @Override
        int startOfSettings(String uri) {
            return uri.contains(";") ? uri.indexOf(';') : uri.length();
        }

        @Override
        String loginExample() {
            return ";USER=name;PASSWORD=value";
        }

        @Override
        UriText withUser(UriText uri, String user) {
            return uri.withSettings(uri.settings() + ";USER=" + user.replaceAll("[;\\\\]", "\\\\$0"));
        }
    },

    /** MariaDB's driver does not decode the user. */
    MARIADB {
        @Override
        UriText withUser(UriText uri, String user) {
            return user.contains("&") ? super.withUser(uri, user) : uri.withWritten("user", user);
        }
    };

    private static final Pattern H2_SETTING = Pattern.compile("(?s);(?:\\\\.|[^;])*+");
    private static final Set<String> ALSO_H2_SETTINGS = Set.of("user", "password", "schema");

    public static DriverSyntax of(String scheme) {
        return switch (scheme) {
            case "mongodb", "mongodb+srv" -> MONGODB;
            case "jdbc:h2" -> H2;
            case "jdbc:mariadb" -> MARIADB;
            default -> GENERAL;
        };
    }

    /** The regular expression that separates the options of a query. */
    String separator() {
        return "&";
    }

    /** The URI's length if it has no settings after its query. */
    int startOfSettings(String uri) {
        return uri.length();
    }

    String loginExample() {
        return "?name=value&password=value";
    }

    UriText withUser(UriText uri, String user) {
        return uri.withWritten("user", UriText.encode(user));
    }

    static String withoutH2Settings(String settings, Predicate<String> unwanted) {
        return H2_SETTING
                .matcher(settings)
                .results()
                .map(MatchResult::group)
                .filter(unwanted.negate())
                .collect(Collectors.joining());
    }

    /** Whether an option of ours stands among H2's settings, where it would have no effect. */
    public static boolean isAmongH2Settings(String settings, String option) {
        return settings.contains("?" + option + "=")
                || (!ALSO_H2_SETTINGS.contains(option) && settings.contains(";" + option + "="));
    }

    /** Writes the known options of a MongoDB URI in our syntax. Unknown ones may be parts of a password, and stay. */
    public static UriText fromMongoDb(UriText uri, Set<String> known) {
        List<UriText.Pair> strict = new ArrayList<>();
        for (UriText.Pair pair : uri.pairs()) {
            String name = mongoDbSpelling(pair.name(), known);
            UriText.Pair written = pair.value() != null && known.contains(name)
                    ? new UriText.Pair(name, pair.value().replace("@", "%40"))
                    : pair;
            // Read preference tags may be repeated, and have no effect on locks.
            if (!pair.text().isEmpty() && !strict.contains(written) && !name.equals("readPreferenceTags")) {
                strict.add(written);
            }
        }
        return uri.withPairs(strict);
    }

    public static String mongoDbSpelling(String name, Set<String> known) {
        return known.stream().filter(name::equalsIgnoreCase).findFirst().orElse(name);
    }
}
