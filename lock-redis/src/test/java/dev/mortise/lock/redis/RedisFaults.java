package dev.mortise.lock.redis;

import static org.awaitility.Awaitility.await;

import dev.mortise.lock.ClockShim;
import dev.mortise.lock.tck.Fault;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Collection;
import java.util.Collections;
import java.util.EnumSet;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.TimeUnit;

/** Injects process, data and clock faults into test servers, for the kit's stores. Not thread-safe. */
public final class RedisFaults implements AutoCloseable {
    /** The faults that {@link #begin} can inject. */
    public static final Set<Fault> FAULTS = Collections.unmodifiableSet(EnumSet.of(
            Fault.SERVER_STOPPED,
            Fault.SERVER_KILLED,
            Fault.DATA_LOST,
            Fault.DATA_OLD,
            Fault.CLOCK_FORWARD,
            Fault.CLOCK_BACK));

    /** The default persistence of Redis: a crash loses all writes after the last snapshot. */
    static final List<String> DEFAULT_PERSISTENCE = List.of("--save", "3600 1 300 100 60 10000");

    private static final Duration STEP = Duration.ofHours(1);

    /** How long clients keep working after a snapshot or a replication cut, in milliseconds. */
    private static final long WRITE_MILLIS = 200;

    private static final String SHIFT = "for _, key in ipairs(redis.call('KEYS', '*')) do"
            + " local rest = redis.call('PTTL', key)"
            + " if rest >= 0 then redis.call('PEXPIRE', key, rest - tonumber(ARGV[1])) end"
            + " end";

    private final Optional<ClockShim> shim = ClockShim.compiled();
    private final Map<RedisServer, ClockShim.Clock> clocks = new HashMap<>();

    /** Starts a server with these settings, whose clock can be stepped. */
    public RedisServer server(List<String> settings) {
        Optional<ClockShim.Clock> clock = shim.map(ClockShim::clock);
        RedisServer server = new RedisServer(
                clock.map(ClockShim.Clock::environment).orElse(Map.of()), settings.toArray(String[]::new));
        clock.ifPresent(its -> clocks.put(server, its));
        return server;
    }

    /**
     * Injects one of {@link #FAULTS} into all these servers. Closing the result ends the fault, and waits until the
     * servers respond.
     */
    public AutoCloseable begin(Fault fault, List<RedisServer> servers) throws Exception {
        switch (fault) {
            case SERVER_STOPPED -> {
                servers.forEach(each -> each.signal("STOP"));
                return () -> servers.forEach(RedisFaults::resume);
            }
            case SERVER_KILLED -> {
                servers.forEach(RedisServer::kill);
                return () -> servers.forEach(RedisServer::start);
            }
            case DATA_LOST -> {
                servers.forEach(RedisServer::kill);
                servers.forEach(RedisServer::wipe);
                return () -> servers.forEach(RedisServer::start);
            }
            case DATA_OLD -> {
                Map<RedisServer, Path> copies = new LinkedHashMap<>();
                servers.forEach(each -> copies.put(each, each.copy()));
                letClientsWrite();
                servers.forEach(RedisServer::kill);
                copies.forEach(RedisServer::restore);
                return () -> servers.forEach(RedisServer::start);
            }
            case CLOCK_FORWARD -> {
                return step(servers, STEP);
            }
            case CLOCK_BACK -> {
                return step(servers, STEP.negated());
            }
            default -> throw new IllegalArgumentException("fault: " + fault + " is none of " + FAULTS);
        }
    }

    static void awaitReplication(RedisServer replica) {
        await().atMost(Duration.ofSeconds(60))
                .ignoreExceptions()
                .until(() -> "up".equals(replica.info("replication").get("master_link_status")));
    }

    /**
     * Lets the clients make writes that are missing from an earlier copy of the data, or from a replica that was cut
     * off.
     */
    static void letClientsWrite() throws InterruptedException {
        TimeUnit.MILLISECONDS.sleep(WRITE_MILLIS);
    }

    private static void resume(RedisServer server) {
        server.signal("CONT");
        server.ask("PING");
    }

    private AutoCloseable step(List<RedisServer> servers, Duration ahead) {
        servers.forEach(each -> set(each, ahead, ahead));
        return () -> servers.forEach(each -> set(each, Duration.ZERO, ahead.negated()));
    }

    /** Steps the server's clock. Without a C compiler for the clock shim, shifts the keys' expiry times instead. */
    private void set(RedisServer server, Duration ahead, Duration by) {
        ClockShim.Clock clock = clocks.get(server);
        if (clock != null) {
            clock.set(ahead);
        } else if (server.isMaster()) {
            server.ask("EVAL", SHIFT, "0", String.valueOf(by.toMillis()));
        }
    }

    /** Returns {@link #FAULTS} together with these faults. */
    public static Set<Fault> with(Collection<Fault> more) {
        Set<Fault> all = EnumSet.copyOf(FAULTS);
        all.addAll(more);
        return all;
    }

    /** Describes a store of such servers for the kit's report, under the given name. */
    public Map<String, String> about(String store, RedisServer server) {
        Map<String, String> about = new LinkedHashMap<>();
        about.put("store", store);
        about.put("version", server.info("server").get("redis_version"));
        for (String setting : List.of("save", "appendonly", "appendfsync")) {
            List<?> reply = (List<?>) server.ask("CONFIG", "GET", setting);
            about.put(setting, (String) reply.get(1));
        }
        about.put("clocks", shim.isPresent() ? "stepped for real" : "as if stepped, by the ends of keys");
        return about;
    }

    /** Removes the clock shim. Call it after the servers have stopped. */
    @Override
    public void close() {
        shim.ifPresent(ClockShim::close);
    }
}
