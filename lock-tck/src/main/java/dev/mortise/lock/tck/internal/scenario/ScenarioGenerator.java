package dev.mortise.lock.tck.internal.scenario;

import dev.mortise.lock.internal.concurrent.Threads;
import dev.mortise.lock.tck.Fault;
import java.util.HashSet;
import java.util.Iterator;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.stream.IntStream;
import net.jqwik.api.Arbitrary;
import net.jqwik.api.Shrinkable;
import net.jqwik.api.sessions.JqwikSession;

/**
 * Draws and shrinks scenarios with jqwik, without a test launcher. A seed always yields the same scenario. Thread-safe.
 *
 * <p>All jqwik calls run on one dedicated thread: jqwik's session state is global and unsynchronized, and a session cannot
 * start on a thread that is running a property.
 */
public final class ScenarioGenerator {
    /** jqwik's default size hint. */
    private static final int GEN_SIZE = 1000;

    private static final Executor JQWIK = new ThreadPoolExecutor(
            0, 1, 1, TimeUnit.SECONDS, new LinkedBlockingQueue<>(), Threads.factory("lock-tck-jqwik"));

    private final String originPrefix;
    private final Arbitrary<List<Step>> arbitrary;

    public ScenarioGenerator(String originPrefix, Arbitrary<List<Step>> arbitrary) {
        this.originPrefix = originPrefix;
        this.arbitrary = arbitrary;
    }

    public static ScenarioGenerator backendCalls() {
        return new ScenarioGenerator("", ScenarioArbitraries.backendCalls());
    }

    public static ScenarioGenerator schedules(List<Fault> faults) {
        return new ScenarioGenerator("processes, ", ScenarioArbitraries.schedules(faults));
    }

    /** One scenario for each of {@code count} consecutive seeds. */
    public List<Scenario> generate(long firstSeed, int count) {
        return inSession(() ->
                IntStream.range(0, count).mapToObj(i -> scenario(firstSeed + i)).toList());
    }

    private Scenario scenario(long seed) {
        return new Scenario(
                originPrefix + "seed " + seed, draw(seed).value(), (fails, stop) -> shrink(seed, fails, stop));
    }

    private Shrinkable<List<Step>> draw(long seed) {
        // Random's first values are nearly equal for consecutive seeds, so the seed is scrambled first.
        return arbitrary.generator(GEN_SIZE).next(new Random(new SplittableRandom(seed).nextLong()));
    }

    /** Follows jqwik's candidates. {@code fails} runs on the calling thread, once per distinct candidate. */
    private List<Step> shrink(long seed, Predicate<List<Step>> fails, BooleanSupplier stop) {
        Shrinkable<List<Step>> original = inSession(() -> draw(seed));
        List<Step> best = inSession(original::value);
        Set<List<Step>> tried = new HashSet<>(Set.of(best));
        Iterator<Shrinkable<List<Step>>> candidates = candidates(original);
        while (!stop.getAsBoolean() && inSession(candidates::hasNext)) {
            Shrinkable<List<Step>> candidate = inSession(candidates::next);
            List<Step> steps = inSession(candidate::value);
            if (tried.add(steps) && fails.test(steps)) {
                best = steps;
                candidates = candidates(candidate);
            }
        }
        return best;
    }

    /** jqwik marks {@link Shrinkable#shrink} as internal; the build pins its version. */
    private static Iterator<Shrinkable<List<Step>>> candidates(Shrinkable<List<Step>> current) {
        return inSession(() -> current.shrink().iterator());
    }

    private static <T> T inSession(Supplier<T> work) {
        Supplier<T> session = () -> {
            JqwikSession.start();
            try {
                return work.get();
            } finally {
                JqwikSession.finish();
            }
        };
        return CompletableFuture.supplyAsync(session, JQWIK).join();
    }
}
