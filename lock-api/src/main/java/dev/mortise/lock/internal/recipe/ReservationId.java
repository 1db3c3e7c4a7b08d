package dev.mortise.lock.internal.recipe;

import dev.mortise.lock.internal.Ids;
import dev.mortise.lock.internal.Owners;
import java.nio.BufferUnderflowException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.Objects;
import java.util.zip.CRC32;

/**
 * Identifies a reservation. Its text is {@code r1.} followed by the base64url of 128 random bits, the sorted names with
 * their lengths, and a CRC-32 of both.
 */
public record ReservationId(String text, List<String> names) {
    private static final String VERSION = "r1.";
    private static final int RANDOM_BYTES = 16;

    /** More than 32 names of 512 bytes need. */
    private static final int LONGEST = 24_000;

    public static ReservationId create(List<String> names) {
        return of(Ids.bytes(), names);
    }

    private static ReservationId of(byte[] random, List<String> names) {
        List<byte[]> encoded = names.stream()
                .map(name -> name.getBytes(StandardCharsets.UTF_8))
                .toList();
        ByteBuffer bytes = ByteBuffer.allocate(RANDOM_BYTES
                + encoded.stream().mapToInt(name -> Short.BYTES + name.length).sum()
                + Integer.BYTES);
        bytes.put(random);
        encoded.forEach(name -> bytes.putShort((short) name.length).put(name));
        CRC32 checksum = new CRC32();
        checksum.update(bytes.array(), 0, bytes.position());
        bytes.putInt((int) checksum.getValue());
        return new ReservationId(
                VERSION + Base64.getUrlEncoder().withoutPadding().encodeToString(bytes.array()), names);
    }

    /** The message never quotes the text, which lets anyone use the reservation. */
    public static ReservationId parse(String given) {
        String text = Objects.requireNonNull(given, "reservation id").strip();
        if (text.startsWith(VERSION) && text.length() <= LONGEST) {
            try {
                ByteBuffer bytes = ByteBuffer.wrap(Base64.getUrlDecoder().decode(text.substring(VERSION.length())));
                byte[] random = take(bytes, RANDOM_BYTES);
                List<String> names = new ArrayList<>();
                while (bytes.remaining() > Integer.BYTES) {
                    names.add(new String(take(bytes, Short.toUnsignedInt(bytes.getShort())), StandardCharsets.UTF_8));
                }
                ReservationId id = of(random, SetNames.sorted(names));
                if (id.text().equals(text)) {
                    return id;
                }
            } catch (IllegalArgumentException | BufferUnderflowException e) {
                // Reported below.
            }
        }
        throw new IllegalArgumentException(
                "the reservation id is damaged; pass the whole text of Reservation.id(), which starts with " + VERSION);
    }

    private static byte[] take(ByteBuffer bytes, int length) {
        byte[] part = new byte[length];
        bytes.get(part);
        return part;
    }

    /** What the reservation's claims carry. The id cannot be derived from it. */
    String digest() {
        return Owners.digest(text);
    }
}
