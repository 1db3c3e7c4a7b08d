package dev.mortise.lock.internal;

import java.io.IOException;
import java.io.InputStream;
import java.util.Optional;
import java.util.Properties;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Reads and compares the versions of libraries and servers. */
public final class Versions {
    private static final Pattern NUMBERS = Pattern.compile("(\\d{1,9})(?:\\.(\\d{1,9})(?:\\..*)?)?");

    private Versions() {}

    /** The version in a {@code pom.properties} resource. Empty if there is none to read, as in a repackaged jar. */
    public static Optional<String> read(Class<?> owner, String resource) {
        // On the module path, the class itself would search only its own module.
        try (InputStream in = owner.getClassLoader().getResourceAsStream(resource)) {
            Properties properties = new Properties();
            if (in != null) {
                properties.load(in);
            }
            return Optional.ofNullable(properties.getProperty("version"));
        } catch (IOException e) {
            return Optional.empty();
        }
    }

    /** Whether the version is older than {@code major.minor}. False if its form is unknown. */
    public static boolean isBefore(String version, int major, int minor) {
        Matcher numbers = NUMBERS.matcher(version);
        if (!numbers.matches()) {
            return false;
        }
        int first = Integer.parseInt(numbers.group(1));
        int second = numbers.group(2) == null ? 0 : Integer.parseInt(numbers.group(2));
        return first < major || (first == major && second < minor);
    }
}
