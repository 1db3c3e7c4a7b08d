package dev.mortise.lock.cli.store;

import com.google.gson.JsonObject;
import dev.mortise.lock.cli.console.Text;
import dev.mortise.lock.spi.Holder;
import java.time.Duration;
import java.util.Locale;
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
        String rest = seconds(holder.rest()) + " s";
        return Text.quoted(name) + " is " + state(holder)
                + switch (holder.state()) {
                    case HELD -> " by " + owner + "; its lease expires in " + rest + " unless renewed";
                    case RESERVED -> " by " + owner + "; it expires in " + rest + " unless extended";
                    case DONE -> ", as recorded by " + owner + "; it is forgotten in " + rest;
                    case BROKEN -> ", free in " + rest;
                    case QUARANTINED -> ", free in " + rest + "; its last holder was " + owner;
                };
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
        }
        json.addProperty("state", holder == null ? "free" : state(holder));
        return json;
    }

    public static String seconds(Duration time) {
        return time.toSeconds() + "." + time.toMillisPart() / 100;
    }
}
