package dev.mortise.lock.internal;

import java.net.URLDecoder;
import java.nio.charset.StandardCharsets;
import java.util.HexFormat;
import java.util.Optional;

/** Encodes lock names as printable ASCII without collisions. The output is part of every stored format. */
public final class NameEncoding {
    private static final HexFormat HEX = HexFormat.of().withUpperCase();

    private NameEncoding() {}

    /**
     * Replaces each UTF-8 byte by {@code %XX} if it is a space, a percent sign, reserved, or not printable ASCII.
     *
     * @param reserved the ASCII characters that have a meaning in the store's keys
     */
    public static String encode(String name, String reserved) {
        StringBuilder out = new StringBuilder(name.length());
        for (byte b : name.getBytes(StandardCharsets.UTF_8)) {
            if (b > ' ' && b < 0x7f && b != '%' && reserved.indexOf(b) < 0) {
                out.append((char) b);
            } else {
                out.append('%').append(HEX.toHighHexDigit(b)).append(HEX.toLowHexDigit(b));
            }
        }
        return out.toString();
    }

    /** Reverses {@link #encode}. Empty for empty or malformed text, such as a part of another program's key. */
    public static Optional<String> decode(String encoded) {
        try {
            return Optional.of(URLDecoder.decode(encoded.replace("+", "%2B"), StandardCharsets.UTF_8))
                    .filter(name -> !name.isEmpty());
        } catch (IllegalArgumentException e) {
            return Optional.empty();
        }
    }
}
