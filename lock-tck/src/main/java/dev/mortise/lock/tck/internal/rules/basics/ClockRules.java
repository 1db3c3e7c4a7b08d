package dev.mortise.lock.tck.internal.rules.basics;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.tck.internal.model.Event;
import dev.mortise.lock.tck.internal.model.History;
import dev.mortise.lock.tck.internal.model.History.Finding;
import dev.mortise.lock.tck.internal.model.Rule;
import dev.mortise.lock.tck.internal.plain.PlainStore;
import dev.mortise.lock.tck.internal.process.RemoteBackend;
import dev.mortise.lock.tck.internal.run.RuleResult;
import dev.mortise.lock.tck.internal.run.ScenarioRunner;
import dev.mortise.lock.tck.internal.run.Trial;
import dev.mortise.lock.tck.internal.run.Trial.Untestable;
import dev.mortise.lock.tck.internal.run.Trials;
import dev.mortise.lock.tck.internal.scenario.Scenario;
import java.io.File;
import java.io.IOException;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Proxy;
import java.time.Duration;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TimeZone;
import java.util.concurrent.Callable;
import java.util.stream.Stream;

/** Tests rules 3.9 and 3.10, with two clients whose time zones and locales, or whose wall clocks, differ. */
public final class ClockRules {
    /** The reason for skipping rule 3.10 that a green run also warns of. */
    public static final String NO_FAKETIME = "a wall clock cannot be shifted without faketime; install it";

    /** These zones are 25 hours apart, so their dates differ too. */
    private static final List<String> ZONES = List.of("Pacific/Kiritimati", "Pacific/Pago_Pago");

    /** Turkish has a decimal comma, and its own upper and lower case of the letter i. */
    private static final List<String> LANGUAGES = List.of("tr", "en");

    private static final List<Integer> HOURS = List.of(2, -2);

    /**
     * The clients first take turns on one lock, which warms them up and compares their tokens. Then each starts a lease
     * in every way, and the other is refused until the lease has expired.
     */
    private static final Scenario SCENARIO = Scenario.parse(
            "",
            "acquire 0 z; release 0 z; acquire 1 z; release 1 z; acquire 0 z; release 0 z;"
                    + "acquire 0 a; acquire 1 a; acquire 1 b; acquire 0 b;"
                    + "acquire 0 c; renew 0 c; acquire 1 c; acquire 1 d; renew 1 d; acquire 0 d;"
                    + "acquire 0 e; adopt 1 e; acquire 0 e; acquire 1 f; adopt 0 f; acquire 1 f;"
                    + "edge 40;".repeat(8)
                    + "acquire 1 a; acquire 0 b; acquire 1 c; acquire 0 d; acquire 0 e; acquire 1 f");

    private ClockRules() {}

    public static RuleResult judge(Rule rule, Trials trials, ScenarioRunner runner) throws Exception {
        try (Trial trial = trials.open()) {
            List<LockBackend> clients = rule == Rule.R3_9 ? inOtherZones(trial) : withOtherClocks(trial);
            String setup = rule == Rule.R3_9
                    ? "with the time zones " + ZONES + " and the languages " + LANGUAGES
                    : "with client 0's clock two hours fast and client 1's two hours slow";
            Duration lease = trial.lease();
            // On a busy machine any call may time out, so the scenario runs until each has had a response.
            Set<String> unanswered = null;
            for (int run = 0; ; run++) {
                History history = runner.play(SCENARIO, lease, clients);
                for (String name :
                        history.events().stream().map(Event::name).distinct().toList()) {
                    History part = history.only(e -> e.name().equals(name));
                    Optional<Finding> found = runner.check(part).findings().stream()
                            .filter(finding ->
                                    !(trial.store() instanceof PlainStore plain) || plain.tests(finding.rule()))
                            .findFirst();
                    if (found.isPresent()) {
                        Finding finding =
                                new Finding(rule, setup + ", " + found.get().what());
                        return trials.failed(finding, "a dedicated test; see ClockRules.java", part, 1);
                    }
                }
                unanswered = unanswered == null ? history.failedCalls() : unanswered;
                unanswered.retainAll(history.failedCalls());
                if (unanswered.isEmpty()) {
                    return RuleResult.passed(rule, 1);
                }
                if (run == 3) {
                    return RuleResult.failed(rule, 1, setup + ", calls failed: " + history.unanswered());
                }
            }
        } catch (Untestable e) {
            return RuleResult.skipped(rule, String.valueOf(e.getMessage()));
        }
    }

    private static boolean hasProcesses(Trial trial) {
        return trial.settings().withProcesses() && trial.store().uri().isPresent();
    }

    private static List<LockBackend> inOtherZones(Trial trial) throws Exception {
        if (hasProcesses(trial)) {
            return List.of(start(trial, false));
        }
        if (!trial.settings().alone() && !(trial.store() instanceof PlainStore)) {
            throw new Untestable("this run starts no client processes");
        }
        return List.of(inZone(0, trial), inZone(1, trial));
    }

    private static List<LockBackend> withOtherClocks(Trial trial) throws Exception {
        if (trial.store().embedded()) {
            throw new Untestable("the store is embedded, so its clock is its client's");
        }
        if (!hasProcesses(trial)) {
            throw new Untestable("a wall clock can be shifted only in a client process, and this run starts none");
        }
        if (Stream.of(System.getenv().getOrDefault("PATH", "").split(File.pathSeparator, -1))
                .noneMatch(folder -> new File(folder, "faketime").canExecute())) {
            throw new Untestable(NO_FAKETIME);
        }
        RemoteBackend[] clients = start(trial, true);
        if (clients[0].clockOffset().minus(clients[1].clockOffset()).toHours() < 1) {
            throw new Untestable("faketime does not shift the clock of this JVM");
        }
        // A backend may connect only while it has a claim.
        Claim claim = Trial.claim(trial.newName(), trial.shortLease());
        boolean connected = true;
        try {
            clients[0].acquire(claim, Duration.ZERO);
            connected = clients[0].isConnected();
            clients[0].release(claim);
        } catch (LockStoreException e) {
            // The scenario shows whether the failure recurs.
        }
        if (!connected) {
            throw new Untestable("the store seems to be embedded, because its client has no TCP connection");
        }
        return List.of(clients);
    }

    private static RemoteBackend[] start(Trial trial, boolean shiftClocks) throws Exception {
        RemoteBackend[] clients = new RemoteBackend[2];
        try {
            Trial.inParallel(clients.length, i -> {
                // The monotonic clock must stay real, because the TCK compares its readings across processes.
                List<String> launcher = shiftClocks
                        ? List.of(
                                "env",
                                "FAKETIME_DONT_FAKE_MONOTONIC=1",
                                "FAKETIME_FORCE_MONOTONIC_FIX=0",
                                "faketime",
                                "-m",
                                "-f",
                                String.format(Locale.ROOT, "%+dh", HOURS.get(i)))
                        : List.of("env", "TZ=" + ZONES.get(i));
                List<String> options = shiftClocks
                        ? List.of()
                        : List.of("-Duser.timezone=" + ZONES.get(i), "-Duser.language=" + LANGUAGES.get(i));
                clients[i] = new RemoteBackend(
                        trial.store(),
                        trial.guarantees(),
                        trial.settings().delays().longest(),
                        launcher,
                        options);
                trial.closeLater(clients[i]);
            });
        } catch (IOException e) {
            // A shifted clock can invalidate a certificate or a request's signature, for example.
            throw new Untestable("a client process did not start "
                    + (shiftClocks ? "with its clock two hours off: " : "in another time zone and locale: ")
                    + e.getMessage());
        }
        return clients;
    }

    /** A client in this JVM, which has another default time zone and locale during each of its calls. */
    private static LockBackend inZone(int number, Trial trial) throws Exception {
        LockBackend client = callInZone(number, trial::connectWithoutRetries);
        InvocationHandler calls = (proxy, method, arguments) -> {
            try {
                return callInZone(number, () -> method.invoke(client, arguments));
            } catch (InvocationTargetException e) {
                throw Objects.requireNonNull(e.getCause());
            }
        };
        return (LockBackend)
                Proxy.newProxyInstance(LockBackend.class.getClassLoader(), new Class<?>[] {LockBackend.class}, calls);
    }

    private static synchronized <T> T callInZone(int number, Callable<T> call) throws Exception {
        TimeZone zone = TimeZone.getDefault();
        Locale locale = Locale.getDefault();
        Locale format = Locale.getDefault(Locale.Category.FORMAT);
        TimeZone.setDefault(TimeZone.getTimeZone(ZONES.get(number)));
        Locale.setDefault(Locale.forLanguageTag(LANGUAGES.get(number)));
        try {
            return call.call();
        } finally {
            TimeZone.setDefault(zone);
            Locale.setDefault(locale);
            Locale.setDefault(Locale.Category.FORMAT, format);
        }
    }
}
