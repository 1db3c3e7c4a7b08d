package dev.mortise.lock.tck;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.gson.JsonParser;
import dev.mortise.lock.ChildJvm;
import dev.mortise.lock.InMemoryBackend;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.tck.internal.model.Clock;
import dev.mortise.lock.tck.internal.model.Delays;
import dev.mortise.lock.tck.internal.model.Rule;
import dev.mortise.lock.tck.internal.report.RunRecord;
import dev.mortise.lock.tck.internal.rules.basics.ClockRules;
import dev.mortise.lock.tck.internal.run.Deployment;
import dev.mortise.lock.tck.internal.run.Findings;
import dev.mortise.lock.tck.internal.run.RuleResult;
import dev.mortise.lock.tck.internal.run.Settings;
import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.opentest4j.TestAbortedException;

/** A green run says what it could not find if no proxy has cut a request, or if faketime is missing. */
class BlindSpotTest {
    private static final String WARNING = "no proxy cut a request";
    private static final Settings ORDINARY = settings(true, null);
    private static final RuleResult NOT_CUT = RuleResult.skipped(Rule.R7_16, "no faults");
    private static final RuleResult CUT = RuleResult.passed(Rule.R7_16, 1);

    private static Store withoutProxy() {
        InMemoryBackend memory = new InMemoryBackend();
        return new Store() {
            @Override
            public LockBackend connect() {
                return memory;
            }

            @Override
            public void evict(String name) {
                memory.evict(name);
            }
        };
    }

    @Test
    void theRunEndsWithOneWarningThatThePageRepeats() throws Exception {
        class AuthorsRun extends LockTck {
            @Override
            protected Store store() {
                return withoutProxy();
            }
        }
        Path html = Path.of("target/lock-tck", AuthorsRun.class.getName() + ".html");
        Path json = Path.of("target/lock-tck", AuthorsRun.class.getName() + ".json");
        ByteArrayOutputStream output = new ByteArrayOutputStream();
        PrintStream console = System.out;
        System.setOut(new PrintStream(output, true, UTF_8));
        try {
            LockTck run = new AuthorsRun();
            run.open();
            assertThatThrownBy(run::rule_7_16_aLostOrLateRequestHarmsNoOtherOwner)
                    .isInstanceOf(TestAbortedException.class);
            run.report();

            assertThat(output.toString(UTF_8)).containsOnlyOnce(WARNING);
            assertThat(output.toString(UTF_8).lines())
                    .last()
                    .asString()
                    .contains("WARNING", WARNING, "second request", "ProxiedStore");
            assertThat(html).content().contains(WARNING);
            assertThat(json).content().doesNotContain(WARNING);
            assertThat(JsonParser.parseString(Files.readString(json))
                            .getAsJsonObject()
                            .get("verdict")
                            .getAsString())
                    .isEqualTo("passed");
        } finally {
            System.setOut(console);
            // The build would take them for a store's.
            Files.deleteIfExists(html);
            Files.deleteIfExists(json);
        }
    }

    @Test
    void aProxyEndsTheWarningOnlyIfItHasCutRequests() throws Exception {
        try (RedisSketchStore proxied = new RedisSketchStore(null)) {
            assertThat(blindSpots(proxied, ORDINARY, CUT)).isEmpty();
            assertThat(blindSpots(proxied, ORDINARY, NOT_CUT)).hasSize(1);
        }
    }

    /** Such faults lose a call's last response, but cannot delay its second request. */
    @Test
    void faultsWithoutAProxyStillWarn() throws Exception {
        try (SketchStore store = new SketchStore(new VirtualClock(), null, Duration.ofMillis(3))) {
            assertThat(store.faults()).isPresent();
            assertThat(blindSpots(store, ORDINARY, CUT)).hasSize(1);
        }
    }

    @Test
    void aRunThatIsRedOrPartialDoesNotWarn() {
        Store store = withoutProxy();
        assertThat(blindSpots(store, ORDINARY, NOT_CUT)).hasSize(1);
        assertThat(blindSpots(store, ORDINARY, NOT_CUT, RuleResult.failed(Rule.R1_1, 1, "two holders")))
                .isEmpty();
        assertThat(blindSpots(store, ORDINARY, RuleResult.passed(Rule.R1_1, 1))).isEmpty();
        assertThat(blindSpots(store, settings(true, "acquire 0 a"), NOT_CUT)).isEmpty();
    }

    /** An operator who runs {@code mortise tck} has no {@code Store} to change. */
    @Test
    void aRunOnASharedStoreDoesNotWarn() {
        assertThat(blindSpots(withoutProxy(), settings(false, null), NOT_CUT)).isEmpty();
    }

    /** A store with a URI, and a program that tests rule 3.10 on it. It needs a JVM with a PATH of its own. */
    record ClockRun(Store memory) implements Store {
        public static void main(String[] arguments) throws Exception {
            assertThat(LockTck.broken(new ClockRun(withoutProxy()), "3.10")).isEmpty();
        }

        @Override
        public LockBackend connect() {
            return memory.connect();
        }

        @Override
        public void evict(String name) {
            memory.evict(name);
        }

        @Override
        public Optional<String> uri() {
            return Optional.of("unused://localhost");
        }
    }

    @Test
    void aRunWithoutFaketimeStaysGreenAndItsPageWarns(@TempDir Path folder) throws Exception {
        String warning = "faketime is not on the PATH";
        ProcessBuilder command = ChildJvm.java(List.of("-cp", ChildJvm.CLASS_PATH, ClockRun.class.getName()))
                .directory(folder.toFile());
        command.environment().put("PATH", folder.toString());
        try (ChildJvm run = new ChildJvm(command)) {
            assertThat(run.finish(Duration.ofMinutes(2))).as(run.output()).isZero();
        }
        Path reports = folder.resolve("target/lock-tck/broken");
        assertThat(reports.resolve("ClockRun.html")).content().contains(warning);
        assertThat(reports.resolve("ClockRun.json"))
                .content()
                .contains("\"verdict\": \"passed\"")
                .doesNotContain(warning);
    }

    @Test
    void onlyAGreenRunThatLackedFaketimeWarnsOfIt() {
        Store store = withoutProxy();
        RuleResult lacked = RuleResult.skipped(Rule.R3_10, ClockRules.NO_FAKETIME);
        assertThat(blindSpots(store, ORDINARY, lacked)).hasSize(1);
        assertThat(blindSpots(store, ORDINARY, lacked, NOT_CUT)).hasSize(2);
        assertThat(blindSpots(store, ORDINARY, RuleResult.passed(Rule.R3_10, 1)))
                .isEmpty();
        assertThat(blindSpots(store, ORDINARY, RuleResult.skipped(Rule.R3_10, "the store is embedded")))
                .isEmpty();
        assertThat(blindSpots(store, ORDINARY, lacked, RuleResult.failed(Rule.R1_1, 1, "two holders")))
                .isEmpty();
        assertThat(blindSpots(store, settings(false, null), lacked)).isEmpty();
    }

    private static Settings settings(boolean alone, String replay) {
        return new Settings(
                Clock.MACHINE,
                Delays.DEFAULT,
                1,
                0,
                "tck-",
                alone,
                EnumSet.allOf(Rule.class),
                Duration.ZERO,
                replay,
                false,
                Set.of());
    }

    private static List<String> blindSpots(Store store, Settings settings, RuleResult... results) {
        return new RunRecord(
                        store,
                        settings,
                        new InMemoryBackend().guarantees(),
                        new Deployment(),
                        new Findings(),
                        Stream.of(results).collect(Collectors.toMap(RuleResult::rule, result -> result)),
                        Map.of(),
                        null)
                .blindSpots();
    }
}
