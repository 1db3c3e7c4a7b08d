package dev.mortise.lock.internal.engine;

import dev.mortise.lock.TimeSource;
import dev.mortise.lock.internal.Inputs;
import dev.mortise.lock.internal.Nanos;
import dev.mortise.lock.internal.Owners;
import dev.mortise.lock.spi.Claim;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Base64;

/**
 * Identifies a detached claim, so that another client can adopt it. Its text is {@code m1.} followed by the base64url
 * of the name, the owner, the store's token and the lease in milliseconds.
 */
public record Ticket(String name, String owner, long token, Duration lease) {
    private static final String VERSION = "m1.";

    /** More than the longest name and owner need. */
    private static final int LONGEST = 1024;

    /** Ignores white space around the text, such as a file's last line break. */
    public static Ticket parse(String given) {
        String text = given.strip();
        if (!Inputs.limited("ticket", text, LONGEST).startsWith(VERSION)) {
            throw new IllegalArgumentException("ticket is of an unknown version; expected the prefix " + VERSION);
        }
        try (DataInputStream in = new DataInputStream(
                new ByteArrayInputStream(Base64.getUrlDecoder().decode(text.substring(VERSION.length()))))) {
            String name = text(in);
            String owner = text(in);
            Ticket ticket = new Ticket(name, owner, in.readLong(), Duration.ofMillis(in.readLong()));
            if (in.read() >= 0 || ticket.token <= 0) {
                throw new IllegalArgumentException("ticket is damaged");
            }
            Claim.of(name, owner, ticket.lease);
            if (!ticket.toString().equals(text)) {
                throw new IllegalArgumentException("ticket is invalid: it differs from the one issued");
            }
            return ticket;
        } catch (IOException | IllegalArgumentException e) {
            throw new IllegalArgumentException("ticket is damaged", e);
        }
    }

    /** Nanoseconds until the hold's deadline: zero after it, and {@link Nanos#FOREVER} if it has none. */
    public long untilDeadline(TimeSource time) {
        return Owners.tag(owner)
                .filter(tag -> tag.state() == Owners.State.TICKET)
                .map(tag -> Nanos.of(Duration.between(time.wallClock(), tag.deadline())))
                .orElse(Nanos.FOREVER);
    }

    private static String text(DataInputStream in) throws IOException {
        byte[] bytes = new byte[in.readUnsignedShort()];
        in.readFully(bytes);
        return new String(bytes, StandardCharsets.UTF_8);
    }

    @Override
    public String toString() {
        ByteArrayOutputStream bytes = new ByteArrayOutputStream();
        try (DataOutputStream out = new DataOutputStream(bytes)) {
            for (String text : new String[] {name, owner}) {
                byte[] encoded = text.getBytes(StandardCharsets.UTF_8);
                out.writeShort(encoded.length);
                out.write(encoded);
            }
            out.writeLong(token);
            out.writeLong(lease.toMillis());
        } catch (IOException e) {
            throw new UncheckedIOException(e); // A byte array stream cannot fail.
        }
        return VERSION + Base64.getUrlEncoder().withoutPadding().encodeToString(bytes.toByteArray());
    }
}
