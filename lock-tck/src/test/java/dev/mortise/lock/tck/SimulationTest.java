package dev.mortise.lock.tck;

import static dev.mortise.lock.tck.internal.scenario.ScenarioArbitraries.weighted;
import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.VirtualTimeProperty;
import dev.mortise.lock.internal.engine.World;
import dev.mortise.lock.internal.engine.WrongClient;
import dev.mortise.lock.tck.internal.model.Checker;
import dev.mortise.lock.tck.internal.model.Event;
import dev.mortise.lock.tck.internal.model.Event.Op;
import dev.mortise.lock.tck.internal.model.Event.Outcome;
import dev.mortise.lock.tck.internal.model.History;
import dev.mortise.lock.tck.internal.model.History.Finding;
import dev.mortise.lock.tck.internal.model.Resource;
import dev.mortise.lock.tck.internal.model.Rule;
import dev.mortise.lock.tck.internal.scenario.Scenario;
import dev.mortise.lock.tck.internal.scenario.ScenarioArbitraries;
import dev.mortise.lock.tck.internal.scenario.ScenarioGenerator;
import dev.mortise.lock.tck.internal.scenario.Shrinker;
import dev.mortise.lock.tck.internal.scenario.Step;
import dev.mortise.lock.tck.internal.scenario.Step.Kind;
import java.io.IOException;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.logging.Level;
import java.util.logging.Logger;
import net.jqwik.api.Arbitraries;
import net.jqwik.api.Arbitrary;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.Provide;
import net.jqwik.api.Tuple;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/**
 * Tests the engine and the in-memory backend in virtual time, with three clients, a network that drops, delays and
 * duplicates messages, paused processes, evictions, hand-overs and a fenced resource. The rules of chapters C and 5
 * must hold in every scenario, and each wrong client must be detected by its rule.
 */
class SimulationTest extends VirtualTimeProperty {
    /** The number of scenarios within which each wrong client must be detected. */
    private static final int MAX_SCENARIOS = 2_000;

    /** Fixed scenarios for the bugs that about one generated scenario in 2,000 exposes. */
    private static final Map<WrongClient, Scenario> RARE = Map.of(
            WrongClient.REVIVED, Scenario.parse("paused in a renewal", "acquire 0 a; wait 500; wait 500; stop 0 700"),
            WrongClient.BELIEVES_IN_MORE,
                    Scenario.parse("paused past the lease", "acquire 1 a; acquire 0 a 1200; stop 1 1200"));

    private static final long LEASE_NANOS = 1_000_000_000;

    private static final WrongTable<WrongClient> TABLE = new WrongTable<>("wrong-clients.md");

    // Silenced during the tests, because it would log thousands of undos that got no response.
    private final Logger log = Logger.getLogger("dev.mortise.lock");

    private World.Reached reached = new World.Reached(0, 0, 0, 0);

    @BeforeEach
    void disableLogging() {
        log.setLevel(Level.OFF);
    }

    @AfterEach
    void restoreLogging() {
        log.setLevel(null);
    }

    private record Played(List<String> broken, World.Reached reached) {
        boolean breaks(String rule) {
            return broken.stream().anyMatch(b -> b.startsWith(rule + " "));
        }
    }

    private static Played play(WrongClient wrong, Scenario scenario) {
        World world = new World(Scenario.CLIENTS, wrong);
        History history = new History();
        Map<String, Resource> resources = new HashMap<>();
        for (Step step : scenario.steps()) {
            String name = String.valueOf((char) ('a' + step.name()));
            long part = LEASE_NANOS / 1000 * step.amount();
            switch (step.kind()) {
                case ACQUIRE -> world.acquire(step.client(), name, part);
                case RELEASE -> world.release(step.client(), name);
                case WAIT -> world.advance(part);
                case EDGE -> world.edge(part);
                case FATE -> world.fate(step.client(), step.amount());
                case STOP -> world.stop(step.client(), part);
                case EVICT -> world.evict(name);
                case CANCEL -> world.cancel(step.client());
                case ADOPT -> world.handOver(step.client(), name);
                case READ, WRITE ->
                    world.access(step.client(), name).ifPresent(access -> {
                        Op op = step.kind() == Step.Kind.READ ? Op.READ : Op.WRITE;
                        Resource resource = resources.computeIfAbsent(name, n -> new Resource());
                        Event asked = Event.of(
                                        step.client(),
                                        access.attempt(),
                                        name,
                                        op,
                                        Outcome.REFUSED,
                                        access.now(),
                                        access.now())
                                .granted(access.token(), 0, 0);
                        Event event = op == Op.READ ? resource.read(asked) : resource.write(asked);
                        if (event != null) {
                            history.add(event);
                        }
                    });
                default -> {}
            }
        }
        List<String> broken = new ArrayList<>(world.quiesce());
        for (Finding finding :
                Checker.check(history, leaseNanos -> leaseNanos, false).findings()) {
            broken.add(finding.rule().number() + " " + finding.what());
        }
        return new Played(broken, world.reached());
    }

    /** Repeats the acquires and releases, so that waiters queue up and take turns with one claim. */
    private static Scenario crowd(Scenario scenario) {
        List<Step> steps = new ArrayList<>();
        for (Step step : scenario.steps()) {
            boolean release = step.kind() == Step.Kind.RELEASE;
            for (int i = release ? 4 : step.kind() == Step.Kind.ACQUIRE ? 5 : 1; i > 0; i--) {
                steps.add(step);
                if (release) {
                    steps.add(new Step(Step.Kind.WAIT, 0, 0, 10));
                }
            }
        }
        return new Scenario("crowd of " + scenario.origin(), steps);
    }

    /** Steps for clients with an engine, over a faulty network. */
    @Provide
    Arbitrary<List<Step>> clientSteps() {
        return ScenarioArbitraries.steps(
                2,
                30,
                List.of(
                        weighted(26, Kind.ACQUIRE),
                        weighted(10, Kind.RELEASE),
                        weighted(14, Kind.WAIT),
                        weighted(10, Kind.EDGE),
                        weighted(12, Kind.FATE),
                        weighted(5, Kind.STOP),
                        weighted(4, Kind.EVICT),
                        weighted(3, Kind.CANCEL),
                        weighted(3, Kind.ADOPT),
                        weighted(13, Kind.READ, Kind.WRITE)));
    }

    @Provide
    Arbitrary<Boolean> oneInFive() {
        return Arbitraries.frequency(Tuple.of(4, false), Tuple.of(1, true));
    }

    @Property(tries = 1_000, seed = "1")
    void noScenarioBreaksARule(@ForAll("clientSteps") List<Step> steps, @ForAll("oneInFive") boolean crowded) {
        Scenario alone = new Scenario("generated", steps);
        Scenario scenario = crowded ? crowd(alone) : alone;
        Played played = play(null, scenario);
        assertThat(played.broken).as(scenario::text).isEmpty();
        reached = reached.plus(played.reached);
    }

    @Override
    protected void assertCoverage(int tries) {
        assertThat(reached.leases()).isGreaterThan(tries);
        assertThat(reached.losses()).isGreaterThan(tries / 10);
        assertThat(reached.handOvers()).isGreaterThan(tries / 100);
        assertThat(reached.turns()).isGreaterThan(tries / 100);
    }

    @Test
    void noRareScenarioBreaksARule() {
        assertThat(RARE.values())
                .allSatisfy(scenario -> assertThat(play(null, scenario).broken).isEmpty());
    }

    /** Each wrong client must break its own rule; other rules do not count. */
    @ParameterizedTest
    @EnumSource
    void wrongClientIsFound(WrongClient wrong) {
        ScenarioGenerator generator = new ScenarioGenerator("", clientSteps());
        for (int seed = 1; seed <= MAX_SCENARIOS; seed++) {
            Scenario alone =
                    RARE.getOrDefault(wrong, generator.generate(seed, 1).get(0));
            Scenario scenario = wrong == WrongClient.TOKEN_OF_THE_CLAIM ? crowd(alone) : alone;
            if (play(wrong, scenario).breaks(wrong.rule)) {
                Scenario shortest =
                        Shrinker.shrink(scenario, s -> play(wrong, s).breaks(wrong.rule), () -> false);
                TABLE.row(wrong, wrong.what, wrong.rule, String.valueOf(seed), "`" + shortest.text() + "`");
                return;
            }
        }
        throw new AssertionError(
                wrong + " was not found by rule " + wrong.rule + " in " + MAX_SCENARIOS + " scenarios");
    }

    @AfterAll
    static void table() throws IOException {
        TABLE.write();
    }

    @Test
    void everyRuleHasAWrongClient() {
        Set<Rule> rules = EnumSet.allOf(Rule.class);
        rules.removeIf(rule -> rule.scope != Rule.Scope.CLIENT);
        Set<String> named = new HashSet<>();
        for (WrongClient wrong : WrongClient.values()) {
            named.add(wrong.rule);
        }
        assertThat(rules.stream().map(Rule::number).toList()).allMatch(named::contains);
    }
}
