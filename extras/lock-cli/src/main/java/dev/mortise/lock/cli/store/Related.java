package dev.mortise.lock.cli.store;

import com.google.gson.JsonObject;
import dev.mortise.lock.cli.console.Text;
import dev.mortise.lock.spi.Holder;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.function.Function;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** A lock that a shared lock, permits or an event use in place of the name that the user gave them. */
public record Related(String lock, Holder holder) {
    private static final int LONGEST_NAME = 512;

    /** Returns the first that is not free. It reads each name, because a listing can be slow or forbidden. */
    public static @Nullable Related find(String name, Function<String, @Nullable Holder> status) {
        return first(
                Stream.of(
                                new Target(name, Target.Kind.WRITE, 1).obstacles(),
                                // These are also the readers' permits, if the name ends with #shared.
                                new Target(name, Target.Kind.PERMIT, Target.MOST_PERMITS).obstacles(),
                                List.of(name + "#once"))
                        .flatMap(List::stream)
                        .toList(),
                status);
    }

    public static @Nullable Related first(List<String> locks, Function<String, @Nullable Holder> status) {
        for (String lock : locks) {
            Holder holder = lock.getBytes(StandardCharsets.UTF_8).length > LONGEST_NAME ? null : status.apply(lock);
            if (holder != null) {
                return new Related(lock, holder);
            }
        }
        return null;
    }

    public String describe(String name) {
        String use = lock.endsWith("#once")
                ? "as an event"
                : lock.endsWith("#shared")
                        ? "by a writer"
                        : lock.matches("(?s).*#shared#permit-\\d+") ? "by a reader" : "as a permit";
        return Text.quoted(name) + " is " + Holders.state(holder) + " " + use + ": " + Holders.describe(lock, holder);
    }

    public JsonObject json(String name) {
        JsonObject json = Holders.json(name, holder);
        json.addProperty("lock", lock);
        return json;
    }
}
