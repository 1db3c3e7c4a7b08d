package dev.mortise.lock.tck.internal.model;

import dev.mortise.lock.LockStoreException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.EnumMap;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/** The timed calls of one scenario, with the exceptions and violations observed while it ran. Thread-safe. */
public final class History {
    /** Stands in {@link #failedCalls} for all failures that are not transient. */
    public static final String PERMANENT = "permanent";

    private final List<Event> events = new ArrayList<>();
    private final List<String> failures = new ArrayList<>();
    private final Map<Event.Op, String> unanswered = new EnumMap<>(Event.Op.class);
    private final List<Finding> seen = new ArrayList<>();
    private final Map<Rule, Integer> tries = new EnumMap<>(Rule.class);

    private final Set<String> failedCalls = new HashSet<>();
    private int step;
    private @Nullable Event wrong;

    /** When the step {@code check} began. */
    public volatile long checkedFrom = Long.MAX_VALUE;

    public synchronized void add(Event event) {
        events.add(event);
    }

    /** Records an exception that no call may throw. */
    public synchronized void failed(String what) {
        failures.add(what);
    }

    /** Records the exception of a call that got no response. Only the last one per operation is kept. */
    public synchronized void unanswered(Event.Op op, String what) {
        unanswered.put(op, what);
    }

    public synchronized void unanswered(Event.Op op, Exception thrown) {
        unanswered(op, thrown.toString());
        failedCalls.add(
                thrown instanceof LockStoreException known && known.isTransient() ? step + " " + op : PERMANENT);
    }

    public synchronized void nextStep() {
        step++;
    }

    /** The step and the operation of each call that got no response. A timeout seldom hits the same call of a replay. */
    public synchronized Set<String> failedCalls() {
        return new HashSet<>(failedCalls);
    }

    public synchronized Map<Event.Op, String> unanswered() {
        return Map.copyOf(unanswered);
    }

    /** Records a violation that was observed directly and cannot be derived from the events. */
    public synchronized void broken(Finding finding) {
        seen.add(finding);
    }

    /** Records that a rule was exercised in a way that the events do not show. */
    public synchronized void tried(Rule rule) {
        tries.merge(rule, 1, Integer::sum);
    }

    synchronized Map<Rule, Integer> tries() {
        return Map.copyOf(tries);
    }

    public synchronized List<Event> events() {
        List<Event> sorted = new ArrayList<>(events);
        sorted.sort(Comparator.comparingLong(Event::invoked).thenComparingLong(Event::returned));
        return sorted;
    }

    /** Returns a history that has only the matching events and the faults. No recorded exception or violation is copied. */
    public History only(Predicate<Event> which) {
        History part = new History();
        events().stream().filter(e -> e.op() == Event.Op.FAULT || which.test(e)).forEach(part::add);
        return part;
    }

    /** Returns this history without these events. */
    public synchronized History without(Predicate<Event> which) {
        History rest = only(which.negate());
        rest.failures.addAll(failures);
        rest.seen.addAll(seen);
        rest.tries.putAll(tries);
        return rest;
    }

    /** Marks the call that breaks a rule, for the timelines. */
    public History marking(@Nullable Event call) {
        History marked = only(e -> true);
        marked.wrong = call;
        return marked;
    }

    public boolean isWrong(Event e) {
        return wrong != null
                && wrong.invoked() == e.invoked()
                && wrong.op() == e.op()
                && wrong.name().equals(e.name());
    }

    /** Returns a history in which each acknowledged release is shown as done, for a lock whose unlock has no result. */
    public History withoutReleaseResults() {
        History shown = new History();
        for (Event e : events()) {
            boolean refused = e.op() == Event.Op.RELEASE && e.outcome() == Event.Outcome.REFUSED;
            shown.add(
                    refused
                            ? Event.of(
                                    e.client(),
                                    e.attempt(),
                                    e.name(),
                                    e.op(),
                                    Event.Outcome.DONE,
                                    e.invoked(),
                                    e.returned())
                            : e);
        }
        return shown;
    }

    synchronized List<String> failures() {
        return List.copyOf(failures);
    }

    public synchronized List<Finding> seen() {
        return List.copyOf(seen);
    }

    /**
     * A violation of a rule, with a description.
     *
     * @param name the lock concerned, or empty if it concerns no single lock
     * @param call the call whose result shows the violation, if one does
     */
    public record Finding(
            Rule rule, String what, String name, @Nullable Event call) {
        public Finding(Rule rule, String what, String name) {
            this(rule, what, name, null);
        }

        public Finding(Rule rule, String what) {
            this(rule, what, "");
        }
    }

    /** Formats the calls in time order, in milliseconds from the first, with one column per client. */
    public String timeline() {
        List<Event> sorted = events();
        StringBuilder text = new StringBuilder();
        long start = sorted.isEmpty() ? 0 : sorted.get(0).invoked();
        for (Event e : sorted) {
            StringBuilder what = new StringBuilder();
            what.append(e.op().name().toLowerCase(Locale.ROOT).replace('_', '-'));
            what.append(' ').append(e.op() == Event.Op.FAULT ? e.name() : letter(e.name()));
            if (e.attempt() >= 0) {
                what.append(" #").append(e.attempt());
            }
            if (e.other() >= 0) {
                what.append(e.op() == Event.Op.ADOPT ? " after #" : " shows #").append(e.other());
            }
            what.append(' ').append(outcome(e));
            if (e.op() == Event.Op.ADVANCE || e.op() == Event.Op.MARK) {
                what.append(": ").append(e.value());
            }
            boolean grant = e.outcome() == Event.Outcome.DONE && e.token() > 0 && e.leaseNanos() > 0;
            text.append(String.format(
                    Locale.ROOT,
                    "%s %9.3f %9s  %s%s%n",
                    isWrong(e) ? "!" : " ",
                    (e.invoked() - start) / 1e6,
                    e.returned() == Long.MAX_VALUE
                            ? "?"
                            : String.format(Locale.ROOT, "%.3f", (e.returned() - start) / 1e6),
                    " ".repeat(Math.max(0, e.client()) * 28),
                    what
                            + (grant
                                    ? String.format(
                                            Locale.ROOT,
                                            ": %sfrom %.3f to %.3f",
                                            e.token() == Event.NO_TOKEN ? "" : "token " + e.token() + ", ",
                                            (e.since() - start) / 1e6,
                                            (e.since() + e.leaseNanos() - start) / 1e6)
                                    : "")));
        }
        return text.toString();
    }

    public static String letter(String name) {
        return name.length() > 12 ? name.substring(name.length() - 1) : name;
    }

    private static String outcome(Event e) {
        return switch (e.outcome()) {
            case DONE -> "yes";
            case REFUSED -> "no";
            case UNKNOWN -> "?";
        };
    }
}
