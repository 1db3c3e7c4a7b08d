package dev.mortise.lock.cli.store;

import com.google.gson.JsonObject;
import dev.mortise.lock.cli.console.Text;
import dev.mortise.lock.spi.Holder;
import java.time.Duration;
import java.time.Instant;
import java.util.Locale;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** Describes the state of a lock, for people and in JSON. */
public final class Holders {
    private Holders() {}

    public static String state(Holder holder) {
        return holder.state().name().toLowerCase(Locale.ROOT);
    }

    /** Returns a sentence such as {@code 'report' is broken, free in 4.2 s}. */
    public static String describe(String name, @Nullable Holder holder) {
        if (holder == null) {
            return Text.quoted(name) + " is free";
        }
        String owner = Text.escaped(holder.owner()) + ", token " + holder.token();
        String rest = time(holder.rest(), " s");
        return Text.quoted(name) + " is " + state(holder)
                + switch (holder.state()) {
                    case HELD -> " by " + owner + "; its lease expires in " + rest + " unless renewed";
                    case RESERVED -> " by " + owner + "; it expires in " + rest + " unless extended";
                    case DONE -> ", as recorded by " + owner + "; it is forgotten in " + rest;
                    case BROKEN -> ", free in " + rest;
                    case QUARANTINED -> ", free in " + rest + "; its last holder was " + owner;
                }
                + age(holder)
                        .map(age -> "; it has been " + state(holder) + " for " + time(age, " s"))
                        .orElse("");
    }

    public static JsonObject json(String name, @Nullable Holder holder) {
        JsonObject json = new JsonObject();
        json.addProperty("name", name);
        json.addProperty("held", holder != null);
        if (holder != null) {
            json.addProperty("owner", holder.owner());
            json.addProperty("label", holder.label());
            // The token is a string, because many JSON readers round numbers above 2^53.
            json.addProperty("token", Long.toString(holder.token()));
            json.addProperty("remainingMillis", holder.rest().toMillis());
            holder.since().ifPresent(since -> json.addProperty("since", since.toString()));
        }
        json.addProperty("state", holder == null ? "free" : state(holder));
        return json;
    }

    /** By this machine's clock. Empty if the time of the grant is unknown, or that clock has not reached it. */
    public static Optional<Duration> age(Holder holder) {
        return holder.since()
                .map(since -> Duration.between(since, Instant.now()))
                .filter(age -> !age.isNegative());
    }

    /** Returns seconds with this unit, as in {@code 28.4s}, and from ten minutes on the two largest units, as in {@code 2d23h}. */
    public static String time(Duration time, String unitOfSeconds) {
        if (time.toDays() > 0) {
            return time.toDays() + "d" + time.toHoursPart() + "h";
        }
        if (time.toHours() > 0) {
            return time.toHours() + "h" + time.toMinutesPart() + "m";
        }
        return time.toMinutes() >= 10
                ? time.toMinutes() + "m" + time.toSecondsPart() + "s"
                : seconds(time) + unitOfSeconds;
    }

    public static String seconds(Duration time) {
        return time.toSeconds() + "." + time.toMillisPart() / 100;
    }
}
