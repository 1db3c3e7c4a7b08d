package dev.mortise.lock.tck.internal.scenario;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.tck.Fault;
import dev.mortise.lock.tck.internal.run.Settings;
import dev.mortise.lock.tck.internal.scenario.Step.Kind;
import java.util.EnumSet;
import java.util.List;
import java.util.Objects;
import java.util.function.Predicate;
import java.util.stream.IntStream;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import org.junit.jupiter.api.Test;

class ScenarioGeneratorTest {
    private final ScenarioGenerator calls = ScenarioGenerator.backendCalls();

    private static List<String> texts(List<Scenario> scenarios) {
        return scenarios.stream().map(Scenario::text).toList();
    }

    private static List<Step> stepsOf(Scenario scenario, Kind kind) {
        return scenario.steps().stream().filter(step -> step.kind() == kind).toList();
    }

    /** Also shows that the kit can generate from inside a running property. */
    @Property(tries = 100, seed = "1")
    void generatedScenarioReplaysFromItsText(@ForAll long seed) {
        for (ScenarioGenerator generator : List.of(calls, ScenarioGenerator.schedules(List.of(Fault.values())))) {
            Scenario scenario = generator.generate(seed, 1).get(0);

            assertThat(Scenario.named(scenario.text()).steps()).isEqualTo(scenario.steps());
        }
    }

    @Test
    void scenarioDependsOnItsSeedAlone() {
        List<Scenario> oneByOne = IntStream.range(17, 57)
                .parallel()
                .mapToObj(seed ->
                        ScenarioGenerator.backendCalls().generate(seed, 1).get(0))
                .toList();
        assertThat(texts(oneByOne)).isEqualTo(texts(calls.generate(17, 40))).doesNotHaveDuplicates();
    }

    /** The scenarios run at the same time, so a common name would make a correct backend fail. */
    @Test
    void everyGeneratedNameHasTheScenariosPrefix() {
        List<List<String>> groups = Names.similar("own-", true);
        assertThat(calls.generate(150_000, 1000))
                .flatExtracting(scenario -> stepsOf(scenario, Kind.NAMES))
                .flatExtracting(step -> groups.get(step.amount()))
                .isNotEmpty()
                .allMatch(name -> name.startsWith("own-"));
    }

    @Test
    void defaultRunCoversEveryLengthAndBackendCall() {
        List<Scenario> all = calls.generate(1, Settings.SCENARIOS);
        assertThat(all)
                .extracting(scenario -> scenario.steps().size())
                .containsOnly(3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16);
        assertThat(all)
                .flatExtracting(Scenario::steps)
                .extracting(Step::kind)
                .hasSameElementsAs(EnumSet.range(Kind.ACQUIRE, Kind.LEASES));
    }

    @Test
    void scheduleHasUpToTwoOfTheGivenFaults() {
        List<Fault> faults = List.of(Fault.SERVER_KILLED, Fault.CLOCK_BACK);
        List<Scenario> all = ScenarioGenerator.schedules(faults).generate(1, 60);
        assertThat(all)
                .extracting(scenario -> stepsOf(scenario, Kind.FAULT).size())
                .containsOnly(0, 1, 2);
        assertThat(all)
                .flatExtracting(scenario -> stepsOf(scenario, Kind.FAULT))
                .extracting(Step::fault)
                .hasSameElementsAs(faults);
        assertThat(ScenarioGenerator.schedules(List.of()).generate(1, 60))
                .hasSize(60)
                .allMatch(scenario -> stepsOf(scenario, Kind.FAULT).isEmpty());
    }

    @Test
    void jqwikShrinksFirstAndTheSecondPassGetsFurther() {
        Predicate<Scenario> fails = scenario -> !stepsOf(scenario, Kind.EVICT).isEmpty();
        Scenario found = calls.generate(1, 120).stream()
                .filter(fails.and(scenario -> scenario.steps().size() > 8))
                .findFirst()
                .orElseThrow();
        Scenario.Source jqwik = Objects.requireNonNull(found.source());

        assertThat(jqwik.shrink(steps -> fails.test(found.with(steps)), () -> false))
                .extracting(Step::toString)
                .containsOnly("acquire 0 a", "evict a");
        assertThat(jqwik.shrink(steps -> true, () -> true))
                .as("without time to shrink")
                .isEqualTo(found.steps());
        assertThat(Shrinker.shrink(found, fails, () -> false).text()).isEqualTo("evict a");
    }
}
