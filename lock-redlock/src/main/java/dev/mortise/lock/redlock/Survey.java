package dev.mortise.lock.redlock;

import dev.mortise.lock.internal.StoreFailure;
import dev.mortise.lock.redlock.Node.Memory;
import dev.mortise.lock.redlock.Node.Terms;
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

    /** The servers with valid state of the current generation. */
    private final List<Memory> members;

    Survey(List<Reading> readings) {
        this.readings = List.copyOf(readings);
        members = valid().map(one ->
                        valid().filter(other -> belongTogether(one, other)).toList())
                .max(Comparator.<List<Memory>>comparingLong(
                                group -> isEstablished(group) ? group.get(0).generation() : -1)
                        .thenComparing(List::size))
                .orElse(List.of());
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

    private Stream<Memory> valid() {
        return answered().filter(memory -> !memory.lost());
    }

    @Nullable
    Memory memory(int node) {
        return readings.get(node).memory();
    }

    /** Of a server that has lost its state. */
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
        return !memory.lost() && belongTogether(memory, members.get(0));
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

    /** Zero without members, and for a deployment that has no recorded membership yet. */
    long generation() {
        return members.isEmpty() ? 0 : members.get(0).generation();
    }

    /** Null without members, or if their format is unknown. */
    @Nullable
    Terms terms() {
        return members.isEmpty() ? null : members.get(0).terms();
    }

    /** Whether this client's address list is recorded as that of the members. */
    boolean isListed() {
        return members.stream().anyMatch(Memory::listed);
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
    long clock() {
        return answered().mapToLong(Memory::nowMicros).max().orElse(0);
    }

    /** A floor for when too few members are left to prove one: it is also above what the servers' clocks allowed. */
    long floorByClock() {
        return Math.max(answered().mapToLong(Memory::high).max().orElse(0), clock() + TokenSource.AHEAD_MICROS);
    }

    /** When the last loss was first seen. Clients that initialise a deployment at the same time agree on it. */
    long lastMark() {
        return answered().mapToLong(Memory::markAtMicros).max().orElse(0);
    }

    /** The age in microseconds that so many losses have reached. A clock that was set back gives zero. */
    long ageOfLosses(int count) {
        return answered()
                .filter(Memory::lost)
                .map(memory -> Math.max(0, memory.nowMicros() - memory.markAtMicros()))
                .sorted(Comparator.reverseOrder())
                .toList()
                .get(count - 1);
    }

    /** Whether the same servers are without state, by the same losses. */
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
            return "has no lock state";
        }
        String terms = Objects.toString(memory.terms(), "an unknown format");
        return isMember(memory) ? terms : "not a member, " + terms;
    }
}
