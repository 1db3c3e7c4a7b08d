package dev.mortise.lock.tck.internal.process;

import dev.mortise.lock.tck.internal.model.Event;
import dev.mortise.lock.tck.internal.model.Event.Op;
import dev.mortise.lock.tck.internal.model.Event.Outcome;
import dev.mortise.lock.tck.internal.model.History;
import dev.mortise.lock.tck.internal.model.History.Finding;
import dev.mortise.lock.tck.internal.model.Rule;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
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
    private final List<String[]> lines = new ArrayList<>();
    private final Map<Integer, String> name = new HashMap<>();
    private final Map<Integer, Long> requested = new HashMap<>();
    private final Map<Integer, String[]> adopting = new HashMap<>();
    private final Map<Integer, Long> releasing = new HashMap<>();
    private final Map<Integer, Long> detaching = new HashMap<>();
    private final Map<Integer, Long> token = new HashMap<>();
    private final Map<Integer, Long> granted = new HashMap<>();
    private final Map<Integer, Long> reading = new HashMap<>();
    private final Map<Integer, String[]> writing = new HashMap<>();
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
        new String(all, 0, end, StandardCharsets.UTF_8).lines().forEach(line -> lines.add(line.split(" ", -1)));
    }

    /** The deadlines of the leases that the client holds, by attempt. */
    Map<Integer, Long> deadlines() {
        Map<Integer, Long> deadlines = new HashMap<>();
        for (String[] w : lines) {
            int attempt = Integer.parseInt(w[1]);
            switch (w[0]) {
                case "granted", "adopted" -> deadlines.put(attempt, Long.parseLong(w[4]));
                case "held" -> deadlines.put(attempt, Long.parseLong(w[5]));
                case "release", "detach", "over" -> deadlines.remove(attempt);
                default -> {}
            }
        }
        return deadlines;
    }

    /** Adds the events, given when the process was stopped and when, if at all, it was killed. */
    void addToHistory(List<Span> stops, @Nullable Span kill) {
        lines.forEach(line -> read(line, stops));
        if (kill == null) {
            return;
        }
        // Requests in flight at the kill took effect within a call timeout, if at all.
        long dead = kill.until + callTimeout;
        requested.forEach((attempt, at) -> add(attempt, Op.ACQUIRE, Outcome.UNKNOWN, at, dead));
        adopting.forEach((attempt, w) -> adopted(attempt, w, Outcome.UNKNOWN, dead));
        releasing.forEach((attempt, at) -> add(attempt, Op.RELEASE, Outcome.UNKNOWN, at, dead));
        detaching.forEach((attempt, at) -> add(attempt, Op.RENEW, Outcome.UNKNOWN, at, dead));
        writing.forEach((attempt, w) -> wrote(attempt, w, Outcome.UNKNOWN, dead));
        for (int attempt : held) {
            add(attempt, Op.LOST, Outcome.DONE, kill.from, kill.from);
            add(attempt, Op.RENEW, Outcome.UNKNOWN, kill.from, dead);
        }
    }

    private void read(String[] w, List<Span> stops) {
        int attempt = Integer.parseInt(w[1]);
        long at = Long.parseLong(w[2]);
        switch (w[0]) {
            case "acquire" -> {
                name.put(attempt, w[3]);
                requested.put(attempt, at);
            }
            case "granted" -> {
                grant(attempt, at, w);
                history.add(event(attempt, Op.ACQUIRE, Outcome.DONE, requested(attempt, at), at)
                        .granted(Long.parseLong(w[3]), since(w[4]), length));
            }
            case "refused" -> {
                long begun = requested(attempt, at);
                if (!heldLockSince(name.getOrDefault(attempt, ""), begun)) {
                    // The client API does not expose the holder's remaining time.
                    history.add(event(attempt, Op.ACQUIRE, Outcome.REFUSED, begun, at)
                            .value(-1));
                }
            }
            case "unknown" -> {
                history.unanswered(Op.ACQUIRE, w[3].replace('_', ' '));
                add(attempt, Op.ACQUIRE, Outcome.UNKNOWN, requested(attempt, at), at);
            }
            case "failed" -> {
                history.failed("client " + client + ": " + w[3].replace('_', ' '));
                if (requested.containsKey(attempt)) {
                    add(attempt, Op.ACQUIRE, Outcome.UNKNOWN, requested(attempt, at), at);
                }
            }
            case "adopt" -> {
                name.put(attempt, w[3]);
                adopting.put(attempt, w);
            }
            case "adopted" -> {
                grant(attempt, at, w);
                String[] begun = adopting.remove(attempt);
                if (begun != null) {
                    history.add(event(attempt, Op.ADOPT, Outcome.DONE, Long.parseLong(begun[2]), at)
                            .after(Integer.parseInt(begun[4]))
                            .granted(Long.parseLong(w[3]), since(w[4]), length));
                }
            }
            case "unheired" -> adopted(attempt, adopting.remove(attempt), Outcome.REFUSED, at);
            case "unadopted" -> adopted(attempt, adopting.remove(attempt), Outcome.UNKNOWN, at);
            // The renewal was confirmed between two samples, and may have been sent before the first.
            case "held" -> {
                long earliest = Math.max(granted.getOrDefault(attempt, at), Long.parseLong(w[3]) - callTimeout);
                history.add(event(attempt, Op.RENEW, Outcome.DONE, Math.min(earliest, at), at)
                        .granted(Long.parseLong(w[4]), since(w[5]), length));
            }
            case "uncertain" -> {
                if (held.contains(attempt)) {
                    add(attempt, Op.RENEW, Outcome.UNKNOWN, at - callTimeout, at);
                }
            }
            case "over" -> {
                ended(attempt, at);
                if (w[4].equals("deadline")) {
                    history.tried(Rule.R6_8);
                }
                add(attempt, Op.LOST, Outcome.DONE, at, at);
                // A renewal may have been in flight, and its response was never logged.
                long before = Long.parseLong(w[3]);
                long sent = at;
                for (Span stop : stops) {
                    if (stop.until >= before && stop.from <= at) {
                        sent = Math.min(sent, stop.from + callTimeout);
                    }
                }
                long requested = Math.max(granted.getOrDefault(attempt, sent), before - callTimeout);
                add(attempt, Op.RENEW, Outcome.UNKNOWN, Math.min(requested, sent), sent);
            }
            case "late" ->
                history.broken(new Finding(
                        Rule.R6_8,
                        "client " + client + " still held its lease #" + attempt + " (token "
                                + token.getOrDefault(attempt, 0L) + ") "
                                + ms(Long.parseLong(w[3]))
                                + " after the deadline that it had reported, without a confirmed renewal"));
            case "again" ->
                history.broken(new Finding(
                        Rule.R6_8,
                        "client " + client + " held its lease #" + attempt + " (token "
                                + token.getOrDefault(attempt, 0L) + ") again after the lease had ended"));
            case "release" -> {
                held.remove(attempt);
                releasing.put(attempt, at);
            }
            case "released", "gone", "unreleased" -> {
                Outcome outcome = w[0].equals("released")
                        ? Outcome.DONE
                        : w[0].equals("gone") ? Outcome.REFUSED : Outcome.UNKNOWN;
                Long begun = releasing.remove(attempt);
                ended(attempt, at);
                add(attempt, Op.RELEASE, outcome, begun == null ? at : begun, at);
            }
            case "detach" -> {
                ended(attempt, at);
                detaching.put(attempt, at);
                add(attempt, Op.LOST, Outcome.DONE, at, at);
            }
            case "detached", "undetached" -> {
                Long begun = detaching.remove(attempt);
                boolean done = w[0].equals("detached");
                Event event =
                        event(attempt, Op.RENEW, done ? Outcome.DONE : Outcome.UNKNOWN, begun == null ? at : begun, at);
                history.add(event.granted(token.getOrDefault(attempt, 0L), done ? event.invoked() : 0, length));
            }
            case "read" -> reading.put(attempt, at);
            case "seen" -> read(attempt, Outcome.DONE, at, Long.parseLong(w[3]));
            case "stale" -> read(attempt, Outcome.REFUSED, at, 0);
            case "unread" -> read(attempt, Outcome.UNKNOWN, at, 0);
            case "write" -> writing.put(attempt, w);
            case "written" -> wrote(attempt, writing.remove(attempt), Outcome.DONE, at);
            case "rejected" -> wrote(attempt, writing.remove(attempt), Outcome.REFUSED, at);
            case "unwritten" -> wrote(attempt, writing.remove(attempt), Outcome.UNKNOWN, at);
            default ->
                throw new IllegalStateException("unexpected log entry from a client process: " + Arrays.toString(w));
        }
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

    private void grant(int attempt, long at, String[] w) {
        token.put(attempt, Long.parseLong(w[3]));
        granted.put(attempt, at);
        held.add(attempt);
    }

    /** Derives the start of a lease from its reported deadline. */
    private long since(String deadline) {
        return Long.parseLong(deadline) - length + Event.margin(length);
    }

    private long requested(int attempt, long fallback) {
        Long at = requested.remove(attempt);
        return at == null ? fallback : at;
    }

    private void adopted(int attempt, String @Nullable [] begun, Outcome outcome, long at) {
        if (begun != null) {
            history.add(event(attempt, Op.ADOPT, outcome, Long.parseLong(begun[2]), at)
                    .after(Integer.parseInt(begun[4])));
        }
    }

    private void read(int attempt, Outcome outcome, long at, long value) {
        Long begun = reading.remove(attempt);
        history.add(event(attempt, Op.READ, outcome, begun == null ? at : begun, at)
                .granted(token.getOrDefault(attempt, 0L), 0, 0)
                .value(value));
    }

    private void wrote(int attempt, String @Nullable [] begun, Outcome outcome, long at) {
        if (begun != null) {
            history.add(event(attempt, Op.WRITE, outcome, Long.parseLong(begun[2]), at)
                    .granted(Long.parseLong(begun[3]), Long.parseLong(begun[4]), 0)
                    .value(Long.parseLong(begun[5])));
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
