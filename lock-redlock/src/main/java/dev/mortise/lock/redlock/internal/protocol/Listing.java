package dev.mortise.lock.redlock.internal.protocol;

import dev.mortise.lock.internal.call.Effect;
import dev.mortise.lock.internal.call.StoreFailure;
import dev.mortise.lock.redlock.internal.protocol.Node.Look;
import dev.mortise.lock.redlock.internal.protocol.Node.Page;
import java.util.Arrays;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/** One scan of all servers for the claims that a majority has. Its rounds run one after the other. */
public final class Listing {
    private static final String START = "0";

    private record Sighting(String name, String owner, long token) {}

    private final Quorum quorum;
    private final String prefix;
    private final int limit;
    private final String[] cursors;

    /** For {@link Quorum#gather}: 0 for each server whose scan is complete. */
    private final int[] unfinished;

    /** Servers that missed a round to which a majority responded. Each further try would cost a timeout. */
    private final Set<Integer> dropped = new HashSet<>();

    private final Map<Sighting, Set<Integer>> servers = new HashMap<>();
    private final Map<String, Look> found = new HashMap<>();

    Listing(Quorum quorum, String prefix, int limit) {
        this.quorum = quorum;
        this.prefix = prefix;
        this.limit = limit;
        cursors = new String[quorum.size()];
        unfinished = new int[quorum.size()];
        Arrays.fill(cursors, START);
        Arrays.fill(unfinished, 1);
    }

    /** Reads the next page of each server, and completes with whether more follow. May be repeated after a failure. */
    public CompletableFuture<Boolean> next() {
        CompletableFuture<Boolean> more = new CompletableFuture<>();
        Map<Integer, Page> pages = new HashMap<>();
        quorum.gather(unfinished.clone(), this::scan, new Quorum.Counting<Page>() {
            @Override
            public void on(int node, Page response) {
                pages.put(node, response);
            }

            @Override
            public boolean decided() {
                return false;
            }

            @Override
            public void end(int responses, @Nullable StoreFailure noMajority) {
                if (noMajority != null) {
                    more.completeExceptionally(explain(noMajority));
                } else {
                    more.complete(add(pages));
                }
            }
        });
        return more;
    }

    public Map<String, Look> found() {
        return found;
    }

    private CompletableFuture<Page> scan(int node) {
        return dropped.contains(node)
                ? CompletableFuture.failedFuture(new Node.RequestFailure("missed an earlier page", Effect.NONE))
                : quorum.node(node).scan(prefix, cursors[node]);
    }

    private boolean add(Map<Integer, Page> pages) {
        for (int node = 0; node < quorum.size(); node++) {
            Page page = pages.get(node);
            if (page != null) {
                cursors[node] = page.cursor();
                unfinished[node] = page.cursor().equals(START) ? 0 : 1;
                count(node, page);
            } else if (unfinished[node] == 1) {
                dropped.add(node);
            }
        }
        return found.size() < limit
                && IntStream.range(0, quorum.size()).anyMatch(node -> unfinished[node] == 1 && !dropped.contains(node));
    }

    private void count(int node, Page page) {
        page.locks().forEach((name, look) -> {
            Set<Integer> having =
                    servers.computeIfAbsent(new Sighting(name, look.owner(), look.token()), key -> new HashSet<>());
            having.add(node);
            if (having.size() >= quorum.majority() && found.size() < limit) {
                found.put(name, look);
            }
        });
    }

    private static StoreFailure explain(StoreFailure failure) {
        String what = String.valueOf(failure.getMessage());
        return !failure.isTransient() && what.contains("SCAN failed")
                ? new StoreFailure(what, "grant the user +scan on each server", Effect.NONE)
                : failure.withoutEffect();
    }
}
