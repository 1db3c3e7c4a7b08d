package dev.mortise.lock;

import java.nio.ByteBuffer;
import java.time.Instant;
import java.util.Arrays;
import java.util.Base64;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * The owner id of a detached claim that has a deadline: an ordinary owner id, a dot, and 48 bits of epoch milliseconds
 * in base64url. The store compares owner ids, so an edited deadline matches no claim, and the formats of tickets and
 * records need no new field. No {@link Lease} ever has such an owner.
 */
final class TicketOwners {
    private static final Pattern WITH_DEADLINE = Pattern.compile("[^~]+~[\\w-]{22}\\.([\\w-]{8})");
    private static final int BYTES = 6;

    private TicketOwners() {}

    static String withDeadline(String owner, Instant deadline) {
        // Rounded to the nearest millisecond, so that repeated hand-overs do not move it.
        long millis = deadline.plusNanos(500_000).toEpochMilli();
        byte[] all = ByteBuffer.allocate(Long.BYTES).putLong(millis).array();
        return owner + "."
                + Base64.getUrlEncoder().encodeToString(Arrays.copyOfRange(all, Long.BYTES - BYTES, Long.BYTES));
    }

    static Optional<Instant> deadline(String owner) {
        Matcher matcher = WITH_DEADLINE.matcher(owner);
        if (!matcher.matches()) {
            return Optional.empty();
        }
        byte[] bytes = Base64.getUrlDecoder().decode(matcher.group(1));
        return Optional.of(Instant.ofEpochMilli(
                ByteBuffer.allocate(Long.BYTES).put(Long.BYTES - BYTES, bytes).getLong()));
    }
}
