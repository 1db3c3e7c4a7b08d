package dev.mortise.lock.bench;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;

/** Servers that clients reach with 1 ms added each way. */
final class RemoteServers implements Servers {
    private final Servers servers;
    private final List<DelayProxy> proxies;
    private final List<RemoteServers> others = new CopyOnWriteArrayList<>();

    RemoteServers(Servers servers) {
        this.servers = servers;
        proxies = servers.remotePorts().stream()
                .map(port -> new DelayProxy(port, Duration.ofMillis(1)))
                .toList();
    }

    /** The same servers behind other proxies, so that one peer's connections can be counted. */
    RemoteServers withOwnProxies() {
        RemoteServers other = new RemoteServers(servers);
        others.add(other);
        return other;
    }

    /** The most connections that were open at once since the last call, summed over the servers. */
    int takePeakConnections() {
        return proxies.stream().mapToInt(DelayProxy::takePeakConnections).sum();
    }

    @Override
    public List<Integer> ports() {
        return proxies.stream().map(DelayProxy::port).toList();
    }

    @Override
    public String version() {
        return servers.version();
    }

    @Override
    public Counts counts() {
        return servers.counts();
    }

    @Override
    public Duration cpu() {
        return servers.cpu();
    }

    @Override
    public void close() {
        others.forEach(other -> other.proxies.forEach(DelayProxy::close));
        proxies.forEach(DelayProxy::close);
        servers.close();
    }
}
