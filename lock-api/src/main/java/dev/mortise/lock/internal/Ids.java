package dev.mortise.lock.internal;

import java.nio.ByteBuffer;
import java.security.SecureRandom;
import java.time.Instant;
import java.util.SplittableRandom;
import java.util.UUID;

/**
 * Random ids that also differ between the restored copies of one JVM snapshot. Those share their heap, which can be the
 * whole state of a {@link SecureRandom}, so both clocks are mixed into every bit.
 */
public final class Ids {
    private static final SecureRandom RANDOM = new SecureRandom();

    private Ids() {}

    /** Returns 16 bytes. */
    public static byte[] bytes() {
        byte[] bits = new byte[2 * Long.BYTES];
        RANDOM.nextBytes(bits);
        Instant now = Instant.now();
        SplittableRandom clocks =
                new SplittableRandom(System.nanoTime() ^ Long.reverse(now.getEpochSecond() << 30 | now.getNano()));
        ByteBuffer mixed = ByteBuffer.wrap(bits);
        return mixed.putLong(mixed.getLong(0) ^ clocks.nextLong())
                .putLong(mixed.getLong(Long.BYTES) ^ clocks.nextLong())
                .array();
    }

    public static UUID uuid() {
        ByteBuffer bits = ByteBuffer.wrap(bytes());
        return new UUID(bits.getLong(), bits.getLong());
    }
}
