package dev.mortise.lock.redlock.internal.protocol;

import dev.mortise.lock.internal.call.Effect;
import dev.mortise.lock.redlock.internal.protocol.Node.Admission;
import dev.mortise.lock.redlock.internal.protocol.Node.Roster;
import dev.mortise.lock.redlock.internal.protocol.Node.ServerState;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * Moves a replaced server to a generation of its own that has no address list. It then cannot restore the old
 * membership when the others lose their data.
 */
final class Retirement {
    private final Quorum quorum;
    private final Function<String, Node> connect;

    /** {@code connect} returns a node for an address. That node's requests must time out by themselves. */
    Retirement(Quorum quorum, Function<String, Node> connect) {
        this.quorum = quorum;
        this.connect = connect;
    }

    /** Call it when all listed servers are members. Completes with the addresses that it retired, and logs failures. */
    CompletableFuture<List<String>> run() {
        return all(IntStream.range(0, quorum.size())
                        .mapToObj(node -> quorum.node(node).lists()))
                .thenCompose(this::retirePrevious)
                .exceptionally(failure -> warn("the replaced server", failure));
    }

    private CompletableFuture<List<String>> retirePrevious(List<Roster> lists) {
        long current = lists.stream()
                .filter(list -> list.addresses().equals(quorum.addresses()))
                .mapToLong(Roster::generation)
                .max()
                .orElse(0);
        long previous = lists.stream()
                .mapToLong(Roster::generation)
                .filter(generation -> generation < current)
                .max()
                .orElse(0);
        Set<String> members = Set.of(quorum.addresses().split(",", -1));
        // Generations come from the clock, so no deployment reaches this one.
        Roster retired = new Roster(2 * current, "retired");
        return all(lists.stream()
                .filter(list -> list.generation() == previous)
                .flatMap(list -> Stream.of(list.addresses().split(",", -1)))
                .distinct()
                .filter(address -> !members.contains(address))
                .map(address -> retire(connect.apply(address), previous, retired)));
    }

    /**
     * Retires the server only if it has the previous generation. Its address may be an alias of a member, or may now
     * belong to another deployment.
     */
    private CompletableFuture<List<String>> retire(Node node, long previous, Roster retired) {
        return node.state("")
                .thenCompose(state -> state.generation() != previous
                        ? CompletableFuture.completedFuture(List.<String>of())
                        : move(node, state, retired)
                                .thenApply(moved -> moved
                                        ? List.of(node.name())
                                        : warn(
                                                node.name(),
                                                new Node.RequestFailure("its state changed meanwhile", Effect.NONE))))
                .exceptionally(failure -> warn(node.name(), failure));
    }

    private CompletableFuture<Boolean> move(Node node, ServerState state, Roster retired) {
        String lossId = state.lossId();
        return lossId == null
                ? node.enrol(state.readyAtMicros(), retired)
                : node.join(lossId, quorum.terms(), 0, Admission.NOT_YET, retired);
    }

    private List<String> warn(String server, Throwable failure) {
        quorum.log(server + " was not retired (" + Failures.why(failure)
                + "); stop the replaced server permanently, or remove the cause and run the command again");
        return List.of();
    }

    private static <T> CompletableFuture<List<T>> all(Stream<CompletableFuture<List<T>>> parts) {
        return parts.reduce(
                CompletableFuture.completedFuture(List.of()),
                (first, second) -> first.thenCombine(second, (one, other) -> {
                    List<T> both = new ArrayList<>(one);
                    both.addAll(other);
                    return both;
                }));
    }
}
