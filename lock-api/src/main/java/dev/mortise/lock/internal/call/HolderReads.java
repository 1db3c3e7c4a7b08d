package dev.mortise.lock.internal.call;

import dev.mortise.lock.internal.concurrent.OfferedTask;
import dev.mortise.lock.spi.Holder;
import dev.mortise.lock.spi.LockBackend;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.function.BiFunction;
import java.util.function.Function;
import java.util.regex.Pattern;

/** Calls {@link LockBackend#holder}, which a backend need not implement. */
public final class HolderReads {
    /**
     * The stores that list a prefix from an index. H2, Redis, Redlock and ZooKeeper go through all names. A database
     * server combines the concurrent reads of all callers, which it cannot do with their listings.
     */
    private static final Pattern LISTED = Pattern.compile("(?i)jdbc:sqlite|mongodb|etcd");

    /** More than the locks that a recipe has under one prefix. */
    private static final int MOST_LISTED = 100;

    private HolderReads() {}

    /**
     * Reads the holders of a recipe's locks together, by one listing or by concurrent calls. The returned function gives
     * the result for one of the names, and sends its request if no helper has done so.
     * Any other name may appear free.
     *
     * @param store the store's URI or description
     * @param prefix what all names start with, if there are several
     */
    public static Function<String, CompletableFuture<Optional<Holder>>> together(
            String store,
            String prefix,
            List<String> names,
            Function<String, Optional<Holder>> holder,
            BiFunction<String, Integer, Map<String, Holder>> listing,
            Executor helpers) {
        if (names.size() > 1 && LISTED.matcher(store).lookingAt()) {
            var all = CompletableFuture.supplyAsync(() -> listing.apply(prefix, MOST_LISTED), Runnable::run);
            return name -> all.thenApply(found -> Optional.ofNullable(found.get(name)));
        }
        Map<String, Runnable> requests = new HashMap<>();
        Map<String, CompletableFuture<Optional<Holder>>> results = new HashMap<>();
        for (String name : names) {
            // The caller needs the first result first, so it makes that read itself.
            Executor offered =
                    task -> requests.put(name, OfferedTask.offer(requests.isEmpty() ? _ -> {} : helpers, task));
            results.put(name, CompletableFuture.supplyAsync(() -> holder.apply(name), offered));
        }
        return name -> {
            requests.getOrDefault(name, () -> {}).run();
            return results.getOrDefault(name, CompletableFuture.completedFuture(Optional.empty()));
        };
    }

    /** An empty result does not show that the lock is free, so it must not reach a user. */
    public static Optional<Holder> emptyIfUnsupported(LockBackend backend, String name) {
        try {
            return backend.holder(name);
        } catch (UnsupportedOperationException e) {
            return Optional.empty();
        }
    }
}
