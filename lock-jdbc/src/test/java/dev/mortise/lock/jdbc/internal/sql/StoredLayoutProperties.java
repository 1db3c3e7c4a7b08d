package dev.mortise.lock.jdbc.internal.sql;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.ByteArrayOutputStream;
import java.nio.charset.StandardCharsets;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;

/** Tests the encoding of names. */
class StoredLayoutProperties {

    /** The encoding is reversible, so no two names collide. It is printable ASCII without spaces. */
    @Property
    void encodingIsReversible(@ForAll String name) {
        String encoded = StoredLayout.encode(name);
        // UTF-8 replaces an unpaired surrogate, which Claim refuses in a name anyway.
        String utf8 = new String(name.getBytes(StandardCharsets.UTF_8), StandardCharsets.UTF_8);
        assertThat(decode(encoded)).isEqualTo(utf8);
        assertThat(encoded.chars()).allMatch(c -> c > 0x20 && c < 0x7f);
    }

    private static String decode(String encoded) {
        ByteArrayOutputStream bytes = new ByteArrayOutputStream();
        for (int i = 0; i < encoded.length(); i++) {
            if (encoded.charAt(i) == '%') {
                bytes.write(Integer.parseInt(encoded.substring(i + 1, i + 3), 16));
                i += 2;
            } else {
                bytes.write(encoded.charAt(i));
            }
        }
        return bytes.toString(StandardCharsets.UTF_8);
    }
}
