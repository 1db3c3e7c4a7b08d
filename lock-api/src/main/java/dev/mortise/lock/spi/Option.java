package dev.mortise.lock.spi;

import dev.mortise.lock.internal.Durations;
import dev.mortise.lock.internal.Inputs;
import dev.mortise.lock.internal.UriText;
import java.time.Duration;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/**
 * One option of a store: its name, type, default and description. Immutable.
 *
 * <p>An option has the same name everywhere: as {@code ?k=v} in a URI, in the map of {@code LockClient.connect}, and as
 * {@code -o k=v} on the command line.
 */
public final class Option<T> {

    private interface Parser<T> {
        @Nullable
        T parse(String text);
    }

    private final String name;
    private final String type;
    private final String fallback;
    private final String sentence;
    private final boolean secret;
    private final Parser<T> parser;

    private Option(String name, String type, String fallback, String sentence, boolean secret, Parser<T> parser) {
        this.name = Objects.requireNonNull(name, "name");
        this.type = type;
        this.fallback = Objects.requireNonNull(fallback, "fallback");
        this.sentence = Objects.requireNonNull(sentence, "sentence");
        this.secret = secret;
        this.parser = parser;
    }

    /** Declares an option that accepts any text. */
    public static Option<String> text(String name, String fallback, String sentence) {
        return new Option<>(name, "text", fallback, sentence, false, text -> text);
    }

    /** Declares a text option whose value never appears in a message. */
    public static Option<String> secret(String name, String sentence) {
        return new Option<>(name, "secret", "", sentence, true, text -> text);
    }

    /** Declares an option that accepts one of these words, in any letter case. */
    public static Option<String> choice(String name, String fallback, List<String> words, String sentence) {
        return new Option<>(
                name,
                String.join("|", words),
                fallback,
                sentence,
                false,
                text -> words.contains(text)
                        ? text
                        : words.stream()
                                .filter(text::equalsIgnoreCase)
                                .findFirst()
                                .orElse(null));
    }

    /** Declares a boolean option. It accepts true, false, yes, no, on, off, 1 and 0, in any letter case. */
    public static Option<Boolean> flag(String name, boolean fallback, String sentence) {
        return new Option<>(
                name, "true|false", String.valueOf(fallback), sentence, false, text -> switch (text.toLowerCase(
                        Locale.ROOT)) {
                    case "true", "yes", "on", "1" -> Boolean.TRUE;
                    case "false", "no", "off", "0" -> Boolean.FALSE;
                    default -> null;
                });
    }

    /** Declares an integer option with these inclusive bounds. */
    public static Option<Integer> number(String name, int fallback, int least, int most, String sentence) {
        return new Option<>(name, least + ".." + most, String.valueOf(fallback), sentence, false, text -> {
            try {
                int value = Integer.parseInt(text);
                return value >= least && value <= most ? value : null;
            } catch (NumberFormatException e) {
                return null;
            }
        });
    }

    /**
     * Declares a duration option, with values such as {@code 500ms}, {@code 1m30s}, {@code 1.5h}, {@code PT30S} or
     * {@code 0}.
     */
    public static Option<Duration> duration(String name, String fallback, String sentence) {
        return new Option<>(name, "duration", fallback, sentence, false, Durations::parse);
    }

    public String name() {
        return name;
    }

    /** The type as help texts show it, such as {@code text}, {@code 1..100} or {@code true|false}. */
    public String type() {
        return type;
    }

    /** The default value as text; empty if there is none. */
    public String fallback() {
        return fallback;
    }

    /** The option's description, in one sentence. */
    public String sentence() {
        return sentence;
    }

    /**
     * Parses a value of this option.
     *
     * @throws IllegalArgumentException if the text is invalid or has more than 65,536 characters; the message names the option, its type and, unless it is
     *     a secret, the text
     */
    public T parse(String text) {
        Inputs.limited("option " + name, text);
        T value = parser.parse(secret || type.equals("text") ? text : UriText.strip(text));
        if (value == null) {
            throw new IllegalArgumentException("option " + name + " must be "
                    + (type.equals("duration") ? "a duration such as 500ms, 30s or 5m" : type)
                    + (secret ? "" : ": " + Inputs.shown(text)));
        }
        return value;
    }

    @Override
    public String toString() {
        return name + " (" + type + (fallback.isEmpty() ? "" : ", default " + fallback) + "): " + sentence;
    }
}
