package dev.mortise.lock.internal;

import java.net.URLDecoder;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;
import java.util.regex.MatchResult;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/**
 * A store's URI as text, split so that single options can be read or changed while the rest stays as it was written.
 * It may hold secrets. Immutable.
 */
public final class UriText {
    /** The schemes whose URIs users copy from their MongoDB driver, which has a looser syntax. */
    static final Set<String> MONGODB = Set.of("mongodb", "mongodb+srv");

    private static final Pattern SCHEME = Pattern.compile("(?i)^((?:jdbc:)?[a-z][a-z0-9+.-]*):");
    private static final Pattern SECRET_NAME = Pattern.compile("(?i)pass|pwd|secret|token$");
    private static final Pattern SECRET_VALUE =
            Pattern.compile("(?i)(password|passwd|pwd)\\s*(=|%3d)|[;&?\\s](password|pwd|pass)[:=]");
    private static final Pattern USER_INFO = Pattern.compile("^([^/]*//[^/:@]*)(:[^/]*)@");

    /** Everything before the options. */
    private final String base;

    /** Each {@code name=value} of the query, not decoded. */
    private final List<String> pairs;

    /** H2's own settings, from the first semicolon on. */
    private final String settings;

    private UriText(String base, List<String> pairs, String settings) {
        if (pairs.size() > Inputs.MOST) {
            throw invalid("it has more than " + Inputs.MOST + " options");
        }
        this.base = base;
        this.pairs = List.copyOf(pairs);
        this.settings = settings;
    }

    public static UriText of(String uri) {
        String text = strip(Inputs.limited("uri", Objects.requireNonNull(uri, "uri")));
        int semicolon = schemeOf(text).equals("jdbc:h2") ? text.indexOf(';') : -1;
        String[] parts = (semicolon < 0 ? text : text.substring(0, semicolon)).split("\\?", 2);
        String separator = MONGODB.contains(schemeOf(text)) ? "&|;(?=[\\w-]+=)" : "&";
        List<String> pairs =
                parts.length == 1 || parts[1].isEmpty() ? List.of() : List.of(parts[1].split(separator, -1));
        return new UriText(strip(parts[0]), pairs, semicolon < 0 ? "" : text.substring(semicolon));
    }

    /** Removes surrounding white space, including the invisible kinds that copying and editors add. */
    public static String strip(String text) {
        int start = 0;
        int end = text.length();
        while (start < end && isSpace(text.charAt(start))) {
            start++;
        }
        while (start < end && isSpace(text.charAt(end - 1))) {
            end--;
        }
        return text.substring(start, end);
    }

    private static boolean isSpace(char c) {
        return Character.isSpaceChar(c) || (c >= '\t' && c <= '\r') || c == '\u200b' || c == '\ufeff';
    }

    /** Whether an option of this name, ours or a driver's, holds a secret. */
    public static boolean isSecret(String name) {
        return SECRET_NAME.matcher(name).find() && !name.endsWith("-file");
    }

    /** In lower case, for JDBC with the database; empty if there is none. */
    public String scheme() {
        return schemeOf(base);
    }

    private static String schemeOf(String text) {
        Matcher scheme = SCHEME.matcher(text);
        return scheme.find() ? scheme.group(1).toLowerCase(Locale.ROOT) : "";
    }

    public String base() {
        return base;
    }

    public String settings() {
        return settings;
    }

    public List<String> names() {
        return pairs.stream().map(UriText::name).toList();
    }

    private static String name(String pair) {
        String name = strip(pair.split("=", 2)[0]);
        return decode(name).orElse(name);
    }

    /** The decoded value of an option in the query. */
    public Optional<String> get(String name) {
        List<String> values = pairs.stream()
                .filter(pair -> name(pair).equals(name))
                .map(UriText::value)
                .distinct()
                .toList();
        if (values.size() > 1) {
            throw invalid("option " + Inputs.shown(name) + " is given twice");
        }
        return values.stream().findFirst();
    }

    private static String value(String pair) {
        String[] parts = pair.split("=", 2);
        if (parts.length < 2) {
            throw invalid("options are written ?name=value&name=value");
        }
        return decode(strip(parts[1])).orElseThrow(() -> invalid("in an option, the character % must be written %25"));
    }

    private static Optional<String> decode(String text) {
        try {
            return Optional.of(URLDecoder.decode(text.replace("+", "%2B"), StandardCharsets.UTF_8));
        } catch (IllegalArgumentException e) {
            return Optional.empty(); // Drop the exception, because its message quotes the text, which may be secret.
        }
    }

    public UriText withBase(String other) {
        return new UriText(other, pairs, settings);
    }

    public UriText without(Predicate<String> name) {
        return new UriText(
                base, pairs.stream().filter(pair -> !name.test(name(pair))).toList(), settings);
    }

    /** Writes the known options of a MongoDB URI in our syntax. Unknown ones may be parts of a password, and stay. */
    UriText fromMongoDb(Set<String> known) {
        List<String> strict = new ArrayList<>();
        for (String pair : pairs) {
            String name = spelling(name(pair), known);
            int equals = pair.indexOf('=');
            String written = equals > 0 && known.contains(name)
                    ? name + pair.substring(equals).replace("@", "%40")
                    : pair;
            // Read preference tags may be repeated, and have no effect on locks.
            if (!pair.isEmpty() && !strict.contains(written) && !name.equals("readPreferenceTags")) {
                strict.add(written);
            }
        }
        return new UriText(base, strict, settings);
    }

    static String spelling(String name, Set<String> known) {
        return known.stream().filter(name::equalsIgnoreCase).findFirst().orElse(name);
    }

    /** Adds or replaces an option. A JDBC driver reads {@code user} itself, each in its own syntax. */
    public UriText with(String name, String value) {
        if (name.equals("user") && scheme().equals("jdbc:h2")) {
            return new UriText(base, pairs, settings + ";USER=" + value.replaceAll("[;\\\\]", "\\\\$0"));
        }
        boolean verbatim = name.equals("user") && scheme().equals("jdbc:mariadb") && !value.contains("&");
        List<String> all = new ArrayList<>(without(name::equals).pairs);
        all.add(name + "="
                + (verbatim
                        ? value
                        : URLEncoder.encode(value, StandardCharsets.UTF_8)
                                .replace("+", "%20")
                                .replace("%2F", "/")));
        return new UriText(base, all, settings);
    }

    public UriText withoutSecrets() {
        String open = Pattern.compile("(?s);(?:\\\\.|[^;])*+")
                .matcher(settings)
                .results()
                .map(MatchResult::group)
                .filter(setting -> !SECRET_NAME.matcher(setting).find())
                .collect(Collectors.joining());
        return new UriText(baseWithoutPassword().replace("//@", "//"), pairs, open).without(UriText::isSecret);
    }

    private String baseWithoutPassword() {
        return USER_INFO.matcher(base).replaceFirst("$1@");
    }

    /** Refuses a password that a wrong separator has made part of a path or of another option, where errors would show it. */
    public void requireSecretsInPlace() {
        boolean misplaced = SECRET_VALUE.matcher(baseWithoutPassword()).find();
        for (String pair : pairs) {
            misplaced |= isSecret(name(pair))
                    ? !name(pair).matches("[\\w.-]+") || !pair.contains("=")
                    : SECRET_VALUE.matcher(pair).find();
        }
        if (misplaced) {
            throw invalid("a password follows a wrong separator; options are written "
                    + (scheme().equals("jdbc:h2") ? ";USER=name;PASSWORD=value" : "?name=value&password=value"));
        }
    }

    /** The URI, with its secrets. */
    public String text() {
        return base + (pairs.isEmpty() ? "" : "?" + String.join("&", pairs)) + settings;
    }

    static IllegalArgumentException invalid(String why) {
        return new IllegalArgumentException("uri cannot be read: " + why);
    }
}
