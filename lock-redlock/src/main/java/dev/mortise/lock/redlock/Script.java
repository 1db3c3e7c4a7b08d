package dev.mortise.lock.redlock;

import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.HexFormat;

/** The Lua scripts that the servers run. Each is a resource whose header documents its arguments and results. */
enum Script {
    PROPOSE,
    RENEW,
    REGAIN,
    RELEASE,
    MEMORY,
    JOIN,
    ENROL,
    LISTS,
    LOOK,
    ADVANCE,
    SCAN,
    PROBE;

    /** The script with its preamble. */
    private final String text;

    /** The SHA-1 digest under which a server caches the script. */
    private final String sha;

    Script() {
        String body = read(name().toLowerCase(java.util.Locale.ROOT));
        text = Head.CALL + (standsAlone() ? "" : Head.TEXT) + body;
        sha = sha(text);
    }

    /**
     * The scripts' preambles. They need their own class, because an enum's constants are initialised before its static
     * fields.
     */
    private static final class Head {
        static final String CALL = read("call");
        static final String TEXT = read("common");
    }

    /** Whether the script omits {@code common.lua}, because it needs no run id. */
    private boolean standsAlone() {
        return name().equals("RELEASE");
    }

    String text() {
        return text;
    }

    String sha() {
        return sha;
    }

    private static String read(String name) {
        try (InputStream in = Script.class.getResourceAsStream(name + ".lua")) {
            if (in == null) {
                throw new IllegalStateException("the module is incomplete: " + name + ".lua is missing");
            }
            return new String(in.readAllBytes(), StandardCharsets.UTF_8);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private static String sha(String text) {
        try {
            return HexFormat.of()
                    .formatHex(MessageDigest.getInstance("SHA-1").digest(text.getBytes(StandardCharsets.UTF_8)));
        } catch (NoSuchAlgorithmException e) {
            throw new IllegalStateException(e); // Every JDK has SHA-1.
        }
    }
}
