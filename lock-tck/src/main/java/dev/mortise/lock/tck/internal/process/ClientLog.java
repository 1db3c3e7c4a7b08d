package dev.mortise.lock.tck.internal.process;

import dev.mortise.lock.tck.internal.model.Event;
import dev.mortise.lock.tck.internal.model.Event.Op;
import dev.mortise.lock.tck.internal.model.Event.Outcome;
import dev.mortise.lock.tck.internal.model.History;
import dev.mortise.lock.tck.internal.model.History.Finding;
import dev.mortise.lock.tck.internal.model.Rule;
import dev.mortise.lock.tck.internal.process.LogEntry.Field;
import dev.mortise.lock.tck.internal.process.LogEntry.Kind;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Parses what one client process logged during a schedule, and adds it to the {@link History}. All processes of a
 * machine share the monotonic clock, so their events can be merged.
 */
final class ClientLog {
    record Span(long from, long until) {}

    private final int client;
    private final History history;
    private final long callTimeout;
    private final List<LogEntry> entries;
    private final Map<Integer, String> name = new HashMap<>();
    private final Map<Integer, Long> requested = new HashMap<>();
    private final Map<Integer, LogEntry> adopting = new HashMap<>();
    private final Map<Integer, Long> releasing = new HashMap<>();
    private final Map<Integer, Long> detaching = new HashMap<>();
    private final Map<Integer, Long> token = new HashMap<>();
    private final Map<Integer, Long> granted = new HashMap<>();
    private final Map<Integer, Long> reading = new HashMap<>();
    private final Map<Integer, LogEntry> writing = new HashMap<>();
    private final Set<Integer> held = new HashSet<>();

    /** When this client last held each lock, by name. */
    private final Map<String, Long> lastHeld = new HashMap<>();

    private final long length;

    ClientLog(Path file, long from, int client, Duration lease, History history) throws IOException {
        this.client = client;
        this.history = history;
        length = lease.toNanos();
        callTimeout = length / 4;
        byte[] all;
        try (InputStream in = Files.newInputStream(file)) {
            in.skipNBytes(from);
            all = in.readAllBytes();
        }
        int end = all.length;
        while (end > 0 && all[end - 1] != '\n') {
            end--; // A killed process may leave a partial line.
        }
        entries = new String(all, 0, end, StandardCharsets.UTF_8)
                .lines()
                .map(LogEntry::parse)
                .toList();
    }

    /** The deadlines of the leases that the client holds, by attempt. */
    Map<Integer, Long> deadlines() {
        Map<Integer, Long> deadlines = new HashMap<>();
        for (LogEntry entry : entries) {
            switch (entry.kind()) {
                case ACQUIRE_DONE, ADOPT_DONE, RENEWED -> deadlines.put(entry.attempt(), entry.number(Field.DEADLINE));
                case RELEASE, DETACH, LOST_EARLY, LOST_AT_DEADLINE -> deadlines.remove(entry.attempt());
                default -> {}
            }
        }
        return deadlines;
    }

    /** Adds the events, given when the process was stopped and when, if at all, it was killed. */
    void addToHistory(List<Span> stops, @Nullable Span kill) {
        entries.forEach(entry -> read(entry, stops));
        if (kill == null) {
            return;
        }
        // Requests in flight at the kill took effect within a call timeout, if at all.
        long dead = kill.until + callTimeout;
        requested.forEach((attempt, at) -> add(attempt, Op.ACQUIRE, Outcome.UNKNOWN, at, dead));
        adopting.values()
                .forEach(begun -> adoption(begun, Outcome.UNKNOWN, dead).ifPresent(history::add));
        releasing.forEach((attempt, at) -> add(attempt, Op.RELEASE, Outcome.UNKNOWN, at, dead));
        detaching.forEach((attempt, at) -> add(attempt, Op.RENEW, Outcome.UNKNOWN, at, dead));
        writing.values().forEach(begun -> wrote(begun, Outcome.UNKNOWN, dead));
        for (int attempt : held) {
            add(attempt, Op.LOST, Outcome.DONE, kill.from, kill.from);
            add(attempt, Op.RENEW, Outcome.UNKNOWN, kill.from, dead);
        }
    }

    private void read(LogEntry entry, List<Span> stops) {
        int attempt = entry.attempt();
        long at = entry.at();
        switch (entry.kind()) {
            case ACQUIRE -> {
                name.put(attempt, entry.text(Field.NAME));
                requested.put(attempt, at);
            }
            case ACQUIRE_DONE -> grant(entry, event(attempt, Op.ACQUIRE, Outcome.DONE, begun(requested, entry), at));
            case ACQUIRE_REFUSED -> refused(attempt, begun(requested, entry), at);
            case ACQUIRE_UNKNOWN -> {
                history.unanswered(Op.ACQUIRE, entry.error());
                add(attempt, Op.ACQUIRE, Outcome.UNKNOWN, begun(requested, entry), at);
            }
            case UNEXPECTED_EXCEPTION -> {
                history.failed("client " + client + ": " + entry.error());
                if (requested.containsKey(attempt)) {
                    add(attempt, Op.ACQUIRE, Outcome.UNKNOWN, begun(requested, entry), at);
                }
            }
            case ADOPT -> {
                name.put(attempt, entry.text(Field.NAME));
                adopting.put(attempt, entry);
            }
            case ADOPT_DONE ->
                grant(
                        entry,
                        adoption(adopting.remove(attempt), Outcome.DONE, at).orElse(null));
            case ADOPT_REFUSED ->
                adoption(adopting.remove(attempt), Outcome.REFUSED, at).ifPresent(history::add);
            case ADOPT_UNKNOWN ->
                adoption(adopting.remove(attempt), Outcome.UNKNOWN, at).ifPresent(history::add);
            case RENEWED -> history.add(withLease(renewal(entry, Outcome.DONE, at), entry));
            case RENEWAL_UNKNOWN -> {
                if (held.contains(attempt)) {
                    add(attempt, Op.RENEW, Outcome.UNKNOWN, at - callTimeout, at);
                }
            }
            case LOST_EARLY, LOST_AT_DEADLINE -> lost(entry, stops);
            case HELD_AFTER_DEADLINE ->
                heldTooLong("still held " + describe(attempt) + " " + ms(entry.number(Field.EXCESS_NANOS))
                        + " after the deadline that it had reported, without a confirmed renewal");
            case HELD_AFTER_LOSS -> heldTooLong("held " + describe(attempt) + " again after the lease had ended");
            case RELEASE -> {
                held.remove(attempt);
                releasing.put(attempt, at);
            }
            case RELEASE_DONE -> released(entry, Outcome.DONE);
            case RELEASE_REFUSED -> released(entry, Outcome.REFUSED);
            case RELEASE_UNKNOWN -> released(entry, Outcome.UNKNOWN);
            case DETACH -> {
                ended(attempt, at);
                detaching.put(attempt, at);
                add(attempt, Op.LOST, Outcome.DONE, at, at);
            }
            case DETACH_DONE -> detached(entry, Outcome.DONE);
            case DETACH_UNKNOWN -> detached(entry, Outcome.UNKNOWN);
            case READ -> reading.put(attempt, at);
            case READ_DONE -> resourceRead(entry, Outcome.DONE, entry.number(Field.VALUE));
            case READ_REFUSED -> resourceRead(entry, Outcome.REFUSED, 0);
            case READ_UNKNOWN -> resourceRead(entry, Outcome.UNKNOWN, 0);
            case WRITE -> writing.put(attempt, entry);
            case WRITE_DONE -> wrote(writing.remove(attempt), Outcome.DONE, at);
            case WRITE_REFUSED -> wrote(writing.remove(attempt), Outcome.REFUSED, at);
            case WRITE_UNKNOWN -> wrote(writing.remove(attempt), Outcome.UNKNOWN, at);
        }
    }

    private void refused(int attempt, long begun, long at) {
        if (!heldLockSince(name.getOrDefault(attempt, ""), begun)) {
            // The client API does not expose the holder's remaining time.
            history.add(event(attempt, Op.ACQUIRE, Outcome.REFUSED, begun, at).value(-1));
        }
    }

    /** A renewal between two samples, which may have been sent before the first. */
    private Event renewal(LogEntry sample, Outcome outcome, long latest) {
        long earliest = Math.max(
                granted.getOrDefault(sample.attempt(), latest), sample.number(Field.PREVIOUS_SAMPLE) - callTimeout);
        return event(sample.attempt(), Op.RENEW, outcome, Math.min(earliest, latest), latest);
    }

    private void lost(LogEntry entry, List<Span> stops) {
        ended(entry.attempt(), entry.at());
        if (entry.kind() == Kind.LOST_AT_DEADLINE) {
            history.tried(Rule.R6_8);
        }
        add(entry.attempt(), Op.LOST, Outcome.DONE, entry.at(), entry.at());
        // A renewal may have been in flight, and its response was never logged.
        long sent = entry.at();
        for (Span stop : stops) {
            if (stop.until >= entry.number(Field.PREVIOUS_SAMPLE) && stop.from <= entry.at()) {
                sent = Math.min(sent, stop.from + callTimeout);
            }
        }
        history.add(renewal(entry, Outcome.UNKNOWN, sent));
    }

    private void heldTooLong(String what) {
        history.broken(new Finding(Rule.R6_8, "client " + client + " " + what));
    }

    private String describe(int attempt) {
        return "its lease #" + attempt + " (token " + token.getOrDefault(attempt, 0L) + ")";
    }

    private void released(LogEntry entry, Outcome outcome) {
        ended(entry.attempt(), entry.at());
        add(entry.attempt(), Op.RELEASE, outcome, begun(releasing, entry), entry.at());
    }

    private void detached(LogEntry entry, Outcome outcome) {
        long begun = begun(detaching, entry);
        history.add(event(entry.attempt(), Op.RENEW, outcome, begun, entry.at())
                .granted(token.getOrDefault(entry.attempt(), 0L), outcome == Outcome.DONE ? begun : 0, length));
    }

    /**
     * Whether the client itself held this lock after {@code then}. Such a refusal need not have come from the store.
     */
    private boolean heldLockSince(String lock, long then) {
        return Stream.of(held, releasing.keySet()).flatMap(Set::stream).anyMatch(own -> lock.equals(name.get(own)))
                || lastHeld.getOrDefault(lock, then) - then > 0;
    }

    private void ended(int attempt, long at) {
        held.remove(attempt);
        lastHeld.put(name.getOrDefault(attempt, ""), at);
    }

    private void grant(LogEntry entry, @Nullable Event call) {
        token.put(entry.attempt(), entry.number(Field.TOKEN));
        granted.put(entry.attempt(), entry.at());
        held.add(entry.attempt());
        if (call != null) {
            history.add(withLease(call, entry));
        }
    }

    /** Derives the start of the lease from its reported deadline. */
    private Event withLease(Event call, LogEntry entry) {
        long since = entry.number(Field.DEADLINE) - length + Event.margin(length);
        return call.granted(entry.number(Field.TOKEN), since, length);
    }

    /** Ends the call in progress that has this outcome, and returns when it began. */
    private static long begun(Map<Integer, Long> inProgress, LogEntry outcome) {
        return Objects.requireNonNullElse(inProgress.remove(outcome.attempt()), outcome.at());
    }

    private Optional<Event> adoption(@Nullable LogEntry begun, Outcome outcome, long at) {
        return Optional.ofNullable(begun)
                .map(call -> event(call.attempt(), Op.ADOPT, outcome, call.at(), at)
                        .after((int) call.number(Field.FORMER_ATTEMPT)));
    }

    private void resourceRead(LogEntry entry, Outcome outcome, long value) {
        history.add(event(entry.attempt(), Op.READ, outcome, begun(reading, entry), entry.at())
                .granted(token.getOrDefault(entry.attempt(), 0L), 0, 0)
                .value(value));
    }

    private void wrote(@Nullable LogEntry begun, Outcome outcome, long at) {
        if (begun != null) {
            history.add(event(begun.attempt(), Op.WRITE, outcome, begun.at(), at)
                    .granted(begun.number(Field.TOKEN), begun.number(Field.PREVIOUS_VALUE), 0)
                    .value(begun.number(Field.VALUE)));
        }
    }

    private void add(int attempt, Op op, Outcome outcome, long invoked, long returned) {
        history.add(event(attempt, op, outcome, invoked, returned));
    }

    private Event event(int attempt, Op op, Outcome outcome, long invoked, long returned) {
        return Event.of(client, attempt, name.getOrDefault(attempt, ""), op, outcome, invoked, returned)
                .granted(0, 0, length);
    }

    static String ms(long nanos) {
        return String.format(Locale.ROOT, "%.3f ms", nanos / 1e6);
    }
}
