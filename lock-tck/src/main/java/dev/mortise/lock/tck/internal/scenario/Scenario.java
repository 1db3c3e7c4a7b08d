package dev.mortise.lock.tck.internal.scenario;

import dev.mortise.lock.internal.Inputs;
import dev.mortise.lock.tck.internal.scenario.Step.Kind;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.function.BooleanSupplier;
import java.util.function.Predicate;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * A list of steps and its origin: a line of the corpus, or a seed.
 *
 * @param origin the title or seed that reproduces the scenario
 * @param source null unless the scenario was generated
 */
public record Scenario(
        String origin, List<Step> steps, @Nullable Source source) {
    public static final int CLIENTS = 3;
    private static final int NAMES = 26;

    /** The shrinking that a scenario's generator provides. */
    interface Source {
        /** The smallest variant found for which {@code fails} holds, searching until {@code stop} holds. */
        List<Step> shrink(Predicate<List<Step>> fails, BooleanSupplier stop);
    }

    public Scenario(String origin, List<Step> steps) {
        this(origin, steps, null);
    }

    public Scenario {
        steps = List.copyOf(steps);
    }

    /** The fixed scenarios, which run first: those that exercise each rule, and regression cases. */
    public static List<Scenario> corpus() {
        return fixed("corpus.txt", "corpus, ");
    }

    /** The fixed scenarios for client processes. */
    public static List<Scenario> processes() {
        return fixed("processes.txt", "processes, ");
    }

    private static List<Scenario> fixed(String resource, String origin) {
        List<Scenario> all = new ArrayList<>();
        InputStream file = Objects.requireNonNull(Scenario.class.getResourceAsStream(resource));
        try (BufferedReader in = new BufferedReader(new InputStreamReader(file, StandardCharsets.UTF_8))) {
            for (String line = in.readLine(); line != null; line = in.readLine()) {
                if (!line.isBlank() && !line.startsWith("#")) {
                    int colon = line.indexOf(':');
                    all.add(parse(origin + line.substring(0, colon), line.substring(colon + 1)));
                }
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        return all;
    }

    /** Parses steps separated by semicolons, as {@link #text} prints them. */
    public static Scenario parse(String origin, String text) {
        List<Step> steps = new ArrayList<>();
        for (String step : text.split(";", -1)) {
            if (!step.isBlank()) {
                steps.add(Step.parse(step));
            }
        }
        return new Scenario(origin, steps);
    }

    /** Returns the fixed scenario with this title, or else parses the text as a script. */
    public static Scenario named(String text) {
        for (List<Scenario> fixed : List.of(corpus(), processes())) {
            for (Scenario each : fixed) {
                if (each.origin().endsWith(", " + text)) {
                    return each;
                }
            }
        }
        return parse("mortise.tck.replay", Inputs.limited("mortise.tck.replay", text));
    }

    /** Whether the scenario has steps, and all of them use valid clients and names. */
    public boolean isPlayable() {
        return !steps.isEmpty()
                && steps.stream()
                        .allMatch(step -> step.client() >= 0
                                && step.client() < CLIENTS
                                && step.name() >= 0
                                && step.name() < NAMES);
    }

    public String text() {
        StringBuilder text = new StringBuilder();
        for (Step step : steps) {
            text.append(text.length() == 0 ? "" : "; ").append(step);
        }
        return text.toString();
    }

    Scenario with(List<Step> other) {
        return new Scenario(origin, other);
    }

    /** Whether a step needs the store's {@code Faults}, which affect all clients on its network. */
    public boolean hasFaults() {
        return find(Kind.SLOW, Kind.LOSE, Kind.HOLD_UP, Kind.CUT, Kind.STALL).isPresent();
    }

    public boolean isLossy() {
        return find(Kind.LOSE, Kind.CUT, Kind.STALL).isPresent();
    }

    /** Appends the step {@code check}, except to a scenario with faults: no other can run while that one waits. */
    public Scenario checked() {
        return hasFaults()
                ? this
                : changed(all -> Stream.concat(all.stream(), Stream.of(Step.parse("check")))
                        .toList());
    }

    /** Returns this scenario without the steps of other kinds. */
    public Scenario only(Set<Kind> kinds) {
        return changed(
                all -> all.stream().filter(step -> kinds.contains(step.kind())).toList());
    }

    private Scenario changed(UnaryOperator<List<Step>> change) {
        Source whole = source;
        return new Scenario(
                origin,
                change.apply(steps),
                whole == null
                        ? null
                        : (fails, stop) -> change.apply(whole.shrink(some -> fails.test(change.apply(some)), stop)));
    }

    /** Returns this scenario without the steps of these kinds. */
    public Scenario without(Kind... kinds) {
        return only(EnumSet.complementOf(EnumSet.copyOf(List.of(kinds))));
    }

    /** The first step of one of these kinds. */
    public Optional<Step> find(Kind... kinds) {
        return steps.stream()
                .filter(step -> List.of(kinds).contains(step.kind()))
                .findFirst();
    }

    public boolean isGenerated() {
        return source != null;
    }
}
