package dev.mortise.lock.tck.internal.scenario;

import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Objects;
import java.util.OptionalLong;
import java.util.Set;
import java.util.stream.Stream;

/** The states that one name's mark can have. Thread-safe. */
final class MarkModel {
    static final int LONGEST_NAME = 500;

    private static final long NEARLY_LARGEST = (1L << 53) - 100;

    /** The kinds of call that a step can make. */
    enum Move {
        FROM_THE_MARK,
        FROM_BELOW,
        FROM_ABOVE,
        /** The client's latest call. */
        REPEAT,
        RESET,
        TO_NEARLY_LARGEST,
        /** The owner of the client's latest call, with new values. */
        SAME_OWNER
    }

    record Call(String owner, long from, long to) {}

    private record State(String owner, long value) {}

    private final Map<Integer, Call> latest = new HashMap<>();
    /** The calls that have no response, with the states at their start. */
    private final Map<Call, Set<State>> pending = new HashMap<>();

    private Set<State> states = new HashSet<>(Set.of(new State("", 0)));

    synchronized Call next(int client, Move move) {
        long mark = states.stream().mapToLong(State::value).max().orElseThrow();
        // From 9 to 10, the order of numbers differs from that of text.
        Call fresh = new Call(Names.newOwner(), mark, Math.max(9, mark + 1));
        Call before = latest.getOrDefault(client, fresh);
        Call call = switch (move) {
            case FROM_THE_MARK -> fresh;
            case FROM_BELOW -> new Call(fresh.owner, mark - 1, fresh.to);
            case FROM_ABOVE -> new Call(fresh.owner, mark + 91, fresh.to);
            case REPEAT -> before;
            case RESET -> new Call(fresh.owner, Long.MAX_VALUE, 1);
            case TO_NEARLY_LARGEST -> new Call(fresh.owner, mark, Math.max(NEARLY_LARGEST, fresh.to));
            case SAME_OWNER -> new Call(before.owner, mark, fresh.to);
        };
        if (move != Move.RESET) {
            latest.put(client, call);
        }
        return call;
    }

    /** From now on the call may take effect, unless it is refused. */
    synchronized void begin(Call call) {
        pending.put(call, Set.copyOf(states));
    }

    /** Applies the response, and returns whether a possible state explains it. */
    synchronized boolean explains(Call call, OptionalLong response) {
        Set<State> atStart = Objects.requireNonNull(pending.remove(call));
        for (Call other : pending.keySet()) {
            states.addAll(applied(other));
        }
        if (response.isPresent()) {
            return Stream.concat(atStart.stream(), states.stream())
                    .anyMatch(state -> refuses(state, call) && state.value == response.getAsLong());
        }
        Set<State> after = applied(call);
        states = after.isEmpty() ? states : after;
        return !after.isEmpty();
    }

    private Set<State> applied(Call call) {
        Set<State> after = new HashSet<>();
        states.stream()
                .filter(state -> !refuses(state, call))
                .forEach(state -> after.add(state.owner.equals(call.owner) ? state : new State(call.owner, call.to)));
        return after;
    }

    private static boolean refuses(State state, Call call) {
        return state.value > call.from && !state.owner.equals(call.owner);
    }

    synchronized String describe(Call call) {
        return String.join(
                " or ",
                states.stream()
                        .map(state -> state.value + (state.owner.equals(call.owner) ? ", set by this owner" : ""))
                        .toList());
    }
}
