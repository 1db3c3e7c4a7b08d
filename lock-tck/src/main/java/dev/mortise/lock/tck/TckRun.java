package dev.mortise.lock.tck;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.internal.Inputs;
import dev.mortise.lock.tck.internal.model.Clock;
import dev.mortise.lock.tck.internal.model.Delays;
import dev.mortise.lock.tck.internal.model.Rule;
import dev.mortise.lock.tck.internal.plain.PlainStore;
import dev.mortise.lock.tck.internal.report.Report;
import dev.mortise.lock.tck.internal.report.RunRecord;
import dev.mortise.lock.tck.internal.run.RuleResult;
import dev.mortise.lock.tck.internal.run.Settings;
import dev.mortise.lock.tck.internal.scenario.Scenario;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.function.Consumer;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * Runs the TCK without a test framework, on a running store that may have other users. It performs only ordinary client
 * operations, on names that start with {@link #prefix}. It injects no faults and evicts no claims, and skips the rules
 * that need either. However the run ends, it releases all locks that it acquired in this JVM. If it ends early, the
 * locks of its client processes expire with their leases.
 *
 * <p>The subject is a Mortise backend, given by its URI, or any other lock, given as a {@link PlainLock}.
 *
 * <p>Configure and run it from one thread; interrupt that thread to end the run early.
 */
public final class TckRun {
    private static final Pattern PREFIX = Pattern.compile("[A-Za-z0-9._~-]{1,24}");

    /** The store's URI, or the title of a plain lock. */
    private final String uri;

    private final Map<String, String> options;
    private final @Nullable Callable<PlainLock> plainLock;
    private String prefix = "tck-" + UUID.randomUUID().toString().substring(0, 8) + "-";
    private long seed = 1;
    private int scenarios = Settings.SCENARIOS;
    private @Nullable String replay = System.getProperty("mortise.tck.replay");
    private boolean processes = true;
    private Duration length = Duration.ZERO;
    private @Nullable Path folder;
    private @Nullable TcpProxy proxy;
    private ProtectedResource.@Nullable Reference resource;
    private String protects = "one file per lock";
    private Consumer<String> progress = line -> {};

    private TckRun(String uri, Map<String, String> options, @Nullable Callable<PlainLock> plainLock) {
        this.plainLock = plainLock;
        this.uri = Objects.requireNonNull(uri, "uri");
        this.options = Map.copyOf(options);
    }

    /**
     * Creates a run for the store at this URI, without connecting yet.
     *
     * @param options the backend's options, and {@code call-timeout}
     */
    public static TckRun of(String uri, Map<String, String> options) {
        return new TckRun(uri, options, null);
    }

    /**
     * Creates a run for a lock that is not a Mortise backend, without connecting yet. It tests only the rules that apply
     * to such a lock, and starts no client processes. For a few seconds it changes the JVM's default time zone and
     * locale. The default seed is the system property {@code mortise.tck.seed}, or else 1.
     *
     * @param title the lock's name in the report
     * @param connect opens a new client of the lock; called three times, and the TCK closes the clients
     */
    public static TckRun of(String title, Callable<PlainLock> connect) {
        return new TckRun(Objects.requireNonNull(title, "title"), Map.of(), Objects.requireNonNull(connect, "connect"))
                .seed(Long.getLong("mortise.tck.seed", 1));
    }

    /**
     * Sets the prefix of all lock names: 1 to 24 characters from {@code A-Z a-z 0-9 . _ ~ -}. No other user of the
     * store may use it. Default: a random prefix.
     */
    public TckRun prefix(String prefix) {
        if (!PREFIX.matcher(prefix).matches()) {
            throw new IllegalArgumentException("prefix must be 1 to 24 characters from A-Z a-z 0-9 . _ ~ -");
        }
        this.prefix = prefix;
        return this;
    }

    /**
     * Names the proxy through which all clients of a {@link PlainLock} reach their server. The TCK then also loses and
     * delays each request of each call (rule 7.16). Other users of the server are not affected. You close the proxy.
     *
     * @throws IllegalStateException if the run is for a URI
     */
    public TckRun through(TcpProxy proxy) {
        if (plainLock == null) {
            throw new IllegalStateException("through is for a PlainLock; give a backend's proxies to LockTck's Faults");
        }
        this.proxy = Objects.requireNonNull(proxy, "proxy");
        return this;
    }

    /** Sets the first seed for generated scenarios. The same seed generates the same scenarios. Default: 1. */
    public TckRun seed(long seed) {
        this.seed = seed;
        return this;
    }

    /** Sets the number of generated scenarios, in addition to the fixed ones. Default: 60. */
    public TckRun scenarios(int scenarios) {
        if (scenarios < 0) {
            throw new IllegalArgumentException("scenarios must not be negative: " + scenarios);
        }
        this.scenarios = scenarios;
        return this;
    }

    /**
     * Runs only this script, or the fixed scenario with this title, as given in a report: three times with direct
     * backend calls and, if {@link #processes} are enabled, three times with client processes. Default: the system
     * property {@code mortise.tck.replay}, if it is set.
     *
     * @throws IllegalArgumentException if the argument is neither a script nor a title
     */
    public TckRun replay(String script) {
        Inputs.limited("replay", script);
        try {
            if (!Scenario.named(script).isPlayable()) {
                throw new IllegalArgumentException();
            }
        } catch (IllegalArgumentException | IndexOutOfBoundsException e) {
            // The cause is dropped, because it quotes a whole word of the script.
            throw new IllegalArgumentException(
                    "replay must be a script, such as \"acquire 0 a; release 0 a\", or the title of a fixed scenario, not "
                            + Inputs.shown(script));
        }
        this.replay = script;
        return this;
    }

    /** Sets whether the TCK starts client processes on this machine, and kills some of them. Default: true. */
    public TckRun processes(boolean processes) {
        this.processes = processes;
        return this;
    }

    /**
     * Sets the resource that client processes protect with their locks. Default: one local file per lock.
     *
     * @param resource see {@link Store#resource()}; client processes open it until the run ends
     * @param shown its description in the report
     */
    public TckRun resource(ProtectedResource.Reference resource, String shown) {
        this.resource = Objects.requireNonNull(resource, "resource");
        this.protects = Objects.requireNonNull(shown, "shown");
        return this;
    }

    /** Sets how long to keep running newly generated scenarios after the planned ones. Default: zero. */
    public TckRun length(Duration length) {
        if (length.isNegative()) {
            throw new IllegalArgumentException("length must not be negative: " + length);
        }
        this.length = length;
        return this;
    }

    /**
     * Sets the directory for {@code report.html} and {@code report.json}, which is created if needed. Default: no
     * report.
     */
    public TckRun report(Path folder) {
        this.folder = folder;
        return this;
    }

    /**
     * Sets a listener that receives one line per started phase, finding and checked rule, and a count after five seconds
     * without a line. It is called on the thread of the run.
     */
    public TckRun progress(Consumer<String> progress) {
        this.progress = progress;
        return this;
    }

    /**
     * Runs the TCK, which takes from half a minute to a few minutes, and longer if the shortest lease is long.
     *
     * @throws IllegalArgumentException if the store or an option is unknown
     * @throws LockStoreException if the store cannot be used, or did not acknowledge the final releases
     * @throws InterruptedException if the thread was interrupted; the locks acquired in this JVM have still been
     *     released
     * @throws IOException if the report cannot be written
     */
    public Result run() throws InterruptedException, IOException {
        Instant started = Instant.now();
        long began = System.nanoTime();
        // A plain lock has longer leases, so its scenarios need more time to shrink.
        Delays delays = new Delays(
                Delays.DEFAULT.shortLease(), Delays.DEFAULT.longest().multipliedBy(plainLock == null ? 1 : 2));
        Store store = open(delays);
        List<Rule> rules = RunRecord.rulesOf(store);
        Settings settings = new Settings(
                Clock.MACHINE,
                delays,
                seed,
                scenarios,
                prefix,
                false,
                rules.stream()
                        .filter(rule -> !(store instanceof PlainStore plain) || plain.tests(rule))
                        .collect(Collectors.toSet()),
                length,
                replay,
                processes && plainLock == null,
                Settings.ROUTINE);
        Kit kit = new Kit(store, settings, (line, judged) -> progress.accept(judged + "/" + rules.size() + " " + line));
        try (kit) {
            // This connects, so an unreachable store fails the run before any rule is tested.
            Duration lease = settings.delays().shortLease(kit.guarantees(), 1);
            for (Rule rule : rules) {
                kit.judge(rule);
            }
            if (store instanceof LiveStore live) {
                live.awaitFree(kit.outcome().findings().processNames(), lease);
            }
        } catch (InterruptedException | RuntimeException e) {
            throw e;
        } catch (Exception e) {
            throw new IllegalStateException("the run was aborted by " + e, e);
        }
        Duration took = Duration.ofNanos(System.nanoTime() - began);
        Report report = plainLock == null
                ? new Report(kit.outcome(), "mortise tck " + store, "mortise tck " + store + " '--{}'", started, took)
                : new Report(kit.outcome(), uri, "mvn test '-Dmortise.tck.{}'", started, took);
        Path to = folder;
        if (to != null) {
            report.write(to, "report");
        }
        return new Result(kit.outcome(), report.overview());
    }

    private Store open(Delays delays) throws InterruptedException {
        if (plainLock == null) {
            LiveStore store = new LiveStore(uri, options, prefix, resource);
            store.protects = processes ? protects : "";
            return store;
        }
        try {
            return new PlainStore(uri, plainLock, prefix, delays.longest(), proxy);
        } catch (InterruptedException | RuntimeException e) {
            throw e;
        } catch (Exception e) {
            throw new LockStoreException(
                    uri, "connect: " + e, "check the lock and its adapter", /* mayHaveTakenEffect= */ false, e);
        }
    }

    /** What a run found. Immutable. */
    public static final class Result {
        private final List<String> held = new ArrayList<>();
        private final Map<String, String> broken = new LinkedHashMap<>();
        private final Map<String, String> notTested = new LinkedHashMap<>();

        private final Map<String, String> knownFailures = new LinkedHashMap<>();

        private final List<String> overview;

        private Result(RunRecord outcome, List<String> overview) {
            this.overview = overview;
            outcome.failures().forEach(each -> broken.put(each.rule().number(), each.message()));
            for (RuleResult each : outcome.results().values()) {
                String number = each.rule().number();
                switch (each.status()) {
                    case PASSED -> held.add(number);
                    case FAILED -> {}
                    case KNOWN -> knownFailures.put(number, each.message());
                    case SKIPPED -> notTested.put(number, each.message());
                }
            }
        }

        /**
         * Lines for an operator: warnings about the deployment (once each), the server version, the stakes served, and what
         * was not tested. The wording may change; programs should read the JSON report.
         */
        public List<String> overview() {
            return overview;
        }

        /** The numbers of the rules that were tested and hold. */
        public List<String> held() {
            return Collections.unmodifiableList(held);
        }

        /** The multi-line failure message of each broken rule, keyed by rule number, the most specific first. */
        public Map<String, String> broken() {
            return Collections.unmodifiableMap(broken);
        }

        /** The observation for each known failure, keyed by rule number. These rules are not in {@link #broken()}. */
        public Map<String, String> knownFailures() {
            return Collections.unmodifiableMap(knownFailures);
        }

        /** The reason why each untested rule was skipped, keyed by rule number. */
        public Map<String, String> notTested() {
            return Collections.unmodifiableMap(notTested);
        }
    }
}
