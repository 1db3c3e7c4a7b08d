package dev.mortise.lock.cli;

import com.google.gson.JsonArray;
import com.google.gson.JsonObject;
import dev.mortise.lock.DistributedLock;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Holder;
import dev.mortise.lock.spi.Option;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.ParseResult;

/** The commands that inspect or repair locks. None of them creates a database file that the user has named. */
final class OperatorCommands {
    static final Set<String> VERBS = Set.of("status", "list", "break", "mark");

    private static final Option<Integer> LIMIT = Option.number("--limit", 1000, 1, 100_000, "");

    private final LockClient client;
    private final ParseResult parsed;
    private final ReadRetries retries;

    private OperatorCommands(LockClient client, ParseResult parsed, ReadRetries retries) {
        this.client = client;
        this.retries = retries;
        this.parsed = parsed;
    }

    static int call(ParseResult parsed, Arguments arguments, int dashes) throws Failure {
        String verb = parsed.commandSpec().name();
        String name = name(parsed, arguments, dashes);
        int limit = LIMIT.parse(parsed.matchedOptionValue(LIMIT.name(), LIMIT.fallback()));
        Store store =
                Store.of(parsed.matchedOptionValue("--store", null), parsed).withEnvironmentLogin();
        try (LockClient client =
                LockClient.connect(store.isDefault ? store.uri : StoreFiles.existing(store.uri), store.options)) {
            OperatorCommands commands = new OperatorCommands(client, parsed, new ReadRetries(store));
            return switch (verb) {
                case "status" -> commands.status(name);
                case "list" -> commands.list(name, limit);
                case "break" -> commands.breakLock(name);
                default -> commands.mark(name);
            };
        } catch (IllegalStateException e) {
            throw Failure.refusedByStore(e);
        }
    }

    /** Returns the name or prefix. A name that starts with a dash must follow {@code --}. */
    private static String name(ParseResult parsed, Arguments arguments, int dashes) throws Failure {
        String verb = parsed.commandSpec().name();
        String name = parsed.matchedPositionalValue(0, null);
        if (name == null && dashes >= 0 && arguments.count() == dashes + 2) {
            return arguments.text(dashes + 1);
        }
        if (dashes < 0 && (name != null || verb.equals("list"))) {
            return name == null ? "" : name;
        }
        throw new Failure(
                Failure.USAGE,
                verb.equals("list")
                        ? "give at most one prefix: mortise list [PREFIX]"
                        : "expected one lock name: mortise " + verb + " NAME");
    }

    private Optional<Holder> holder(String name) {
        return retries.read(() -> client.holder(name));
    }

    private int status(String name) {
        Holder holder = holder(name).orElse(null);
        if (parsed.hasMatchedOption("--json")) {
            Json.print(json(name, holder));
        } else if (holder == null) {
            System.out.println(Text.quoted(name) + " is free");
        } else {
            System.out.println(Text.quoted(name) + " is held by " + Text.visible(holder.owner()) + ", token "
                    + holder.token() + ", for " + seconds(holder.rest()) + " s unless renewed");
        }
        return 0;
    }

    private int list(String prefix, int limit) {
        Map<String, Holder> found = retries.read(() -> client.holders(prefix, limit + 1));
        List<Map.Entry<String, Holder>> shown =
                found.entrySet().stream().limit(limit).toList();
        if (parsed.hasMatchedOption("--json")) {
            JsonArray locks = new JsonArray();
            shown.forEach(lock -> locks.add(json(lock.getKey(), lock.getValue())));
            Json.print(locks);
        } else if (!shown.isEmpty()) {
            int width = shown.stream()
                    .mapToInt(lock -> lock.getValue().owner().length())
                    .reduce("OWNER".length(), Math::max);
            String row = "%19s  %10s  %-" + width + "s  %s%n";
            System.out.printf(row, "TOKEN", "REMAINING", "OWNER", "NAME");
            for (Map.Entry<String, Holder> lock : shown) {
                Holder holder = lock.getValue();
                System.out.printf(
                        row,
                        holder.token(),
                        seconds(holder.rest()) + "s",
                        escaped(holder.owner()),
                        escaped(lock.getKey()));
            }
        }
        if (found.size() > limit) {
            Text.complain("more than " + limit + " locks are held; give a prefix, or raise --limit");
        }
        return 0;
    }

    private int breakLock(String name) throws Failure {
        String owner = parsed.matchedOptionValue("--owner", null);
        if (owner == null) {
            owner = holder(name).map(Holder::owner).orElse(null);
        }
        Optional<Duration> freeWithin = owner == null ? Optional.empty() : client.revoke(name, owner);
        if (owner != null && freeWithin.isPresent()) {
            System.out.println(Text.quoted(name) + " was taken from " + escaped(owner)
                    + (freeWithin.get().isZero()
                            ? ", which no process was using, and is free"
                            : "; it stays unavailable while that holder may still work, for at most "
                                    + seconds(freeWithin.get()) + " s"));
            return 0;
        }
        Optional<Holder> other = owner == null ? Optional.empty() : holder(name);
        if (other.isPresent()) {
            throw new Failure(
                    Failure.CONFLICT,
                    Text.quoted(name) + " is held by another owner, "
                            + other.get().owner() + "; nothing was changed");
        }
        System.out.println(Text.quoted(name) + " is free");
        return 0;
    }

    private int mark(String name) {
        DistributedLock lock = client.lock(name);
        Optional<Instant> mark = retries.read(lock::mark);
        if (mark.isEmpty()) {
            System.out.println(Text.quoted(name) + " has no mark");
        } else if (parsed.hasMatchedOption("--reset")) {
            lock.resetMark();
            System.out.println(Text.quoted(name) + " was marked " + mark.get() + ", and is reset");
        } else {
            System.out.println(Text.quoted(name) + " is marked " + mark.get());
        }
        return 0;
    }

    private static JsonObject json(String name, @Nullable Holder holder) {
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
        return json;
    }

    /** Also escapes line breaks, which {@link Text#visible} would turn into spaces. */
    private static String escaped(String text) {
        return Text.visible(Claim.printable(text));
    }

    private static String seconds(Duration d) {
        return d.toSeconds() + "." + d.toMillisPart() / 100;
    }
}
