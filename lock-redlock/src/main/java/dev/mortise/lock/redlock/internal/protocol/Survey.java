package dev.mortise.lock.redlock.internal.protocol;

import dev.mortise.lock.internal.StoreFailure;
import dev.mortise.lock.redlock.internal.protocol.Node.Memory;
import dev.mortise.lock.redlock.internal.protocol.Node.Terms;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.StringJoiner;
import java.util.function.Predicate;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** The state of all servers from one round of reads. Immutable. */
final class Survey {
    /** One server's state, or why it is unknown. */
    record Reading(String server, @Nullable Memory memory, String failure) {}

    private final List<Reading> readings;

    /** The servers of the current generation, including those that restarted with their data. */
    private final List<Memory> current;

    /** The servers of the current generation that have valid state. */
    private final List<Memory> members;

    Survey(List<Reading> readings) {
        this.readings = List.copyOf(readings);
        current = recorded()
                .map(one ->
                        recorded().filter(other -> belongTogether(one, other)).toList())
                .max(Comparator.<List<Memory>>comparingLong(
                                group -> isEstablished(group) ? group.get(0).generation() : -1)
                        .thenComparing(List::size))
                .orElse(List.of());
        members = current.stream().filter(memory -> !memory.lost()).toList();
    }

    private static boolean belongTogether(Memory one, Memory other) {
        return one.generation() == other.generation() && Objects.equals(one.terms(), other.terms());
    }

    /** A later generation counts only if it is this client's deployment, not that of a stray server. */
    private boolean isEstablished(List<Memory> group) {
        return group.size() > readings.size() / 2 || group.stream().anyMatch(Memory::listed);
    }

    private Stream<Memory> answered() {
        return readings.stream().map(Reading::memory).filter(Objects::nonNull).map(Objects::requireNonNull);
    }

    private Stream<Memory> recorded() {
        return answered().filter(memory -> !memory.lost() || memory.terms() != null);
    }

    @Nullable
    Memory memory(int node) {
        return readings.get(node).memory();
    }

    /** Returns the loss id of a server that has lost its state. */
    String mark(int node) {
        return Objects.requireNonNull(Objects.requireNonNull(memory(node)).mark());
    }

    /** The indices of the servers whose state matches. */
    List<Integer> nodes(Predicate<Memory> which) {
        return IntStream.range(0, readings.size())
                .filter(node -> {
                    Memory memory = memory(node);
                    return memory != null && which.test(memory);
                })
                .boxed()
                .toList();
    }

    boolean isMember(Memory memory) {
        return !memory.lost() && belongTogether(memory, current.get(0));
    }

    int answers() {
        return (int) answered().count();
    }

    int members() {
        return members.size();
    }

    int lost() {
        return nodes(Memory::lost).size();
    }

    /**
     * Counts the servers that are not members and cannot join: they have other valid state, or know a later generation.
     */
    int strays() {
        return nodes(memory -> memory.lost() ? memory.generation() > generation() : !isMember(memory))
                .size();
    }

    /** Whether all servers responded, and each is a member or can join. */
    boolean isComplete() {
        return answers() == readings.size() && strays() == 0;
    }

    /**
     * Whether this client may give new state to the servers that have lost theirs. A client whose list is not recorded
     * may do so only if the list omits no recorded server.
     */
    boolean isRestorable() {
        return isComplete()
                && (isListed() || (members.isEmpty() && (generation() == 0 || current.size() == readings.size())));
    }

    /** Returns the current generation; 0 if the servers are empty or have no recorded membership yet. */
    long generation() {
        return current.isEmpty() ? 0 : current.get(0).generation();
    }

    /** Returns the stored terms; null if the servers are empty or their format is unknown. */
    @Nullable
    Terms terms() {
        return current.isEmpty() ? null : current.get(0).terms();
    }

    /** Whether this client's address list is recorded as that of the members. */
    boolean isListed() {
        return current.stream().anyMatch(Memory::listed);
    }

    /**
     * Whether a server of an earlier generation has only missed the change: a server of the current one comes from the
     * same generation, or an operator has initialised it. Any other may have been restored after a data loss, or have
     * missed grants, and must not move.
     */
    boolean missedChange(Memory behind) {
        List<Memory> witnesses = members.isEmpty() && answers() == readings.size() ? current : members;
        return witnesses.stream()
                .mapToLong(Memory::movedFrom)
                .anyMatch(from -> from >= 0
                        && (from == generation() || from == behind.generation() || from == behind.movedFrom()));
    }

    /** When a server that joins now may vote. */
    Node.Admission admission() {
        return members.stream().anyMatch(Memory::changed) ? Node.Admission.AFTER_CHANGE : Node.Admission.AFTER_LOSS;
    }

    /** The largest token that a member knows. */
    long high() {
        return members.stream().mapToLong(Memory::high).max().orElse(0);
    }

    /** The clock that is furthest ahead, in microseconds. */
    private long clock() {
        return answered().mapToLong(Memory::nowMicros).max().orElse(0);
    }

    /**
     * Returns a floor for when too few members are left to prove one. It is at least every known token, and a day ahead
     * of every server's clock.
     */
    long floorByClock() {
        return Math.max(answered().mapToLong(Memory::high).max().orElse(0), clock() + TokenSource.AHEAD_MICROS);
    }

    /**
     * Derives a new generation from the clock, so that deployments get different ones. Without members it uses the loss
     * ids and their times, so that concurrent clients get the same generation if, and only if, they list the same
     * servers.
     */
    long nextGeneration() {
        if (!members.isEmpty()) {
            return Math.max(generation() + 1, clock());
        }
        long lastMark = answered().mapToLong(Memory::markAtMicros).max().orElse(0);
        long marks =
                answered().mapToLong(memory -> Objects.hashCode(memory.mark())).sum();
        return Math.max(generation() + 1, lastMark) + Math.floorMod(marks, 1_000_000);
    }

    /** The age of the latest loss, in microseconds. A clock that was set back gives zero. */
    long ageOfLastLoss() {
        return answered()
                .filter(Memory::lost)
                .mapToLong(memory -> Math.max(0, memory.nowMicros() - memory.markAtMicros()))
                .min()
                .orElse(0);
    }

    /** Whether the same servers have lost their state in both surveys, with the same loss ids. */
    boolean hasSameMarks(Survey other) {
        return answered()
                .map(Memory::mark)
                .toList()
                .equals(other.answered().map(Memory::mark).toList());
    }

    StoreFailure failure(StoreFailure.Kind kind, String what, String advice) {
        StringJoiner all = new StringJoiner("; ", what + " (", ")");
        for (Reading reading : readings) {
            Memory memory = reading.memory();
            all.add(reading.server() + ": " + (memory == null ? reading.failure() : describe(memory)));
        }
        return new StoreFailure(kind, all.toString(), advice, false, null);
    }

    private String describe(Memory memory) {
        if (memory.lost()) {
            return memory.generation() > generation() ? "not a member, restarted" : "has no lock state";
        }
        String terms = Objects.toString(memory.terms(), "an unknown format");
        return isMember(memory) ? terms : "not a member, " + terms;
    }
}
