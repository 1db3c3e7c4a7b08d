package dev.mortise.lock.redis;

import dev.mortise.lock.tck.Fault;
import dev.mortise.lock.tck.Faults;
import dev.mortise.lock.tck.TcpProxy;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.BooleanSupplier;

/** Injects the kit's faults into a group of Redis servers, each of which is behind a proxy. */
abstract class RedisNetwork implements Faults, AutoCloseable {
    final RedisFaults servers;
    private final Map<RedisServer, TcpProxy> proxies = new LinkedHashMap<>();

    /** {@code servers} may be null if only network faults are injected. */
    RedisNetwork(RedisFaults servers) {
        this.servers = servers;
    }

    /** Starts a proxy for this server, and registers it. */
    TcpProxy to(RedisServer server) {
        TcpProxy proxy = to(server.port());
        proxies.put(server, proxy);
        return proxy;
    }

    static TcpProxy to(int port) {
        try {
            return new TcpProxy(port);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Registers a proxy that was started first, because the server needed its address at startup. */
    void add(RedisServer server, TcpProxy proxy) {
        proxies.put(server, proxy);
    }

    /** Returns the proxy's port, through which clients and other servers reach this server. */
    String port(RedisServer server) {
        return String.valueOf(proxies.get(server).port());
    }

    /** Returns the servers that accept writes. */
    abstract List<RedisServer> masters();

    List<RedisServer> all() {
        return List.copyOf(proxies.keySet());
    }

    @Override
    public void delayReplies(Duration by) {
        proxies.values().forEach(proxy -> proxy.delayReplies(by));
    }

    @Override
    public BooleanSupplier loseReply() {
        return TcpProxy.loseReplyTo(request -> request.contains("EVAL"), proxies.values());
    }

    /** Pauses writes at the masters. That blocks the scripts, but not the test's own reads. */
    @Override
    public Optional<AutoCloseable> holdUp(String name) {
        List<RedisServer> paused = masters();
        paused.forEach(each -> each.ask("CLIENT", "PAUSE", "60000", "WRITE"));
        return Optional.of(() -> paused.forEach(each -> each.ask("CLIENT", "UNPAUSE")));
    }

    @Override
    public void heal() {
        proxies.values().forEach(TcpProxy::heal);
    }

    @Override
    public Collection<TcpProxy> clientProxies() {
        return proxies.values();
    }

    @Override
    public Set<Fault> possible() {
        return RedisFaults.with(TcpProxy.FAULTS);
    }

    @Override
    public AutoCloseable begin(Fault fault) throws Exception {
        return TcpProxy.FAULTS.contains(fault)
                ? TcpProxy.begin(fault, new ArrayList<>(proxies.values()))
                : servers.begin(fault, all());
    }

    @Override
    public void close() {
        proxies.values().forEach(TcpProxy::close);
        if (servers != null) {
            servers.close();
        }
    }
}
