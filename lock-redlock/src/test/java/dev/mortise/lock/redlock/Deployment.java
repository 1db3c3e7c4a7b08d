package dev.mortise.lock.redlock;

import dev.mortise.lock.redis.RedisServer;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.StoreUri;
import dev.mortise.lock.tck.TcpProxy;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/**
 * A test deployment: servers, a proxy in front of each, and the clients that the test opens. Any thread may open
 * clients.
 */
final class Deployment implements AutoCloseable {
    static final Duration CALL_TIMEOUT = Duration.ofSeconds(3);

    final List<RedisServer> servers = new ArrayList<>();
    final List<TcpProxy> proxies = new ArrayList<>();
    private final List<LockBackend> clients = Collections.synchronizedList(new ArrayList<>());
    private final Map<String, String> options = new TreeMap<>();
    private Duration callTimeout = CALL_TIMEOUT;

    /** Starts this many servers with these settings, without initialising them. */
    Deployment(int servers, String... settings) {
        for (int i = 0; i < servers; i++) {
            add(new RedisServer(settings));
        }
    }

    void add(RedisServer server) {
        try {
            servers.add(server);
            proxies.add(new TcpProxy(server.port()));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Sets time limits that a busy machine does not reach, for a test that waits for no timeout. */
    Deployment patient() {
        callTimeout = Duration.ofSeconds(40);
        return option("attempt", "20s");
    }

    /** Starts five servers and initialises them. */
    static Deployment five(String... settings) {
        Deployment deployment = new Deployment(5, settings);
        deployment.initialise();
        return deployment;
    }

    /** Starts and initialises three servers that keep their data through a restart, with a longest lease of 3 s. */
    static Deployment threeDurable() {
        Deployment deployment = new Deployment(3, "--appendonly", "yes", "--appendfsync", "always")
                .option("attempt", "1s")
                .option("longest-lease", "3s");
        deployment.initialise();
        return deployment;
    }

    static boolean hasState(RedisServer server) {
        return server.info("server").get("run_id").equals(server.ask("HGET", StoredLayout.META, "run"));
    }

    static boolean votes(RedisServer server) {
        List<?> time = (List<?>) server.ask("TIME");
        return hasState(server)
                && Long.parseLong((String) server.ask("HGET", StoredLayout.META, "ready"))
                        <= Long.parseLong((String) time.get(0)) * 1_000_000 + Long.parseLong((String) time.get(1));
    }

    Deployment option(String name, String value) {
        options.put(name, value);
        return this;
    }

    Map<String, String> options() {
        return options;
    }

    List<String> initialise() {
        return Opening.of(uri(), context(callTimeout)).initialise();
    }

    /** Returns the URI that bypasses the proxies. */
    String direct() {
        StringBuilder uri = new StringBuilder("redlock://");
        servers.forEach(s -> uri.append(uri.length() > 10 ? "," : "").append("127.0.0.1:" + s.port()));
        return uri.toString();
    }

    String text() {
        StringBuilder uri = new StringBuilder("redlock://");
        proxies.forEach(p -> uri.append(uri.length() > 10 ? "," : "").append("127.0.0.1:" + p.port()));
        return uri.toString();
    }

    /** The URI of some of the servers. */
    String text(int... indices) {
        return IntStream.of(indices)
                .mapToObj(i -> "127.0.0.1:" + proxies.get(i).port())
                .collect(Collectors.joining(",", "redlock://", ""));
    }

    StoreUri uri() {
        return StoreUri.parse(text(), options);
    }

    static BackendContext context(Duration callTimeout) {
        return BackendContext.of(System::nanoTime, callTimeout);
    }

    /** Opens an independent client, as another process would. */
    LockBackend client() {
        return client(callTimeout);
    }

    LockBackend client(Duration callTimeout) {
        return opened(new RedlockProvider().open(uri(), context(callTimeout)));
    }

    LockBackend opened(LockBackend client) {
        clients.add(client);
        return client;
    }

    /**
     * Whether a client has recorded the server's loss of state. A join empties {@code mrun}, and leaves {@code mark}.
     */
    static boolean hasLossId(RedisServer server) {
        return server.ask("HGET", StoredLayout.META, "mrun") instanceof String run && !run.isEmpty();
    }

    /** Returns how often this command has run at all servers together, including calls inside scripts. */
    long calls(String command) {
        return servers.stream()
                .mapToLong(s -> s.calls().getOrDefault(command, 0L))
                .sum();
    }

    void resetCalls() {
        servers.forEach(s -> s.ask("CONFIG", "RESETSTAT"));
    }

    /** Whether all servers have the same claim. A key of its owner's earlier attempt has another token. */
    boolean isEverywhere(String name) {
        Object claim = servers.get(0).ask("GET", lockKey(name));
        return claim != null && servers.stream().allMatch(s -> claim.equals(s.ask("GET", lockKey(name))));
    }

    boolean isSomewhere(String name) {
        return servers.stream().anyMatch(s -> s.ask("EXISTS", lockKey(name)).equals(1L));
    }

    static String lockKey(String name) {
        return "mortise:redlock:lock:" + StoredLayout.encode(name);
    }

    static String fenceKey(String name) {
        return "mortise:redlock:fence:" + StoredLayout.encode(name);
    }

    @Override
    public void close() {
        clients.forEach(LockBackend::close);
        proxies.forEach(TcpProxy::close);
        servers.forEach(RedisServer::close);
    }
}
