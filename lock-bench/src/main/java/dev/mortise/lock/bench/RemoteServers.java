package dev.mortise.lock.bench;

import java.time.Duration;
import java.util.List;

/** Servers that clients reach with 1 ms added each way. */
final class RemoteServers implements Servers {
    private final Servers servers;
    private final List<DelayProxy> proxies;

    RemoteServers(Servers servers) {
        this.servers = servers;
        proxies = servers.remotePorts().stream()
                .map(port -> new DelayProxy(port, Duration.ofMillis(1)))
                .toList();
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
        proxies.forEach(DelayProxy::close);
        servers.close();
    }
}
