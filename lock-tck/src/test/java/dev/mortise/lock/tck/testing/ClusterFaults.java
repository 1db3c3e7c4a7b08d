package dev.mortise.lock.tck.testing;

import dev.mortise.lock.ClockShim;
import dev.mortise.lock.spi.StoreEvent;
import dev.mortise.lock.tck.Fault;
import dev.mortise.lock.tck.Faults;
import dev.mortise.lock.tck.TcpProxy;
import java.time.Duration;
import java.util.Collection;
import java.util.EnumSet;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;

/** Injects the faults of the network and the clocks into one server or a cluster. A subclass adds those of the servers. */
public abstract class ClusterFaults implements Faults {
    /** The proxies between the clients and the servers, one for each server and in their order. */
    protected final List<TcpProxy> networks;

    /** The servers' clocks, in the same order; empty if they cannot be stepped. */
    protected final List<ClockShim.Clock> clocks;

    protected ClusterFaults(List<TcpProxy> networks, List<ClockShim.Clock> clocks) {
        this.networks = List.copyOf(networks);
        this.clocks = List.copyOf(clocks);
    }

    /** The index of the cluster's leader. */
    protected abstract int leader();

    private boolean isAlone() {
        return networks.size() == 1;
    }

    @Override
    public void delayReplies(Duration by) {
        networks.forEach(each -> each.delayReplies(by));
    }

    /** Holds requests in the proxies, because stopping a server would also stop its expiry of leases. */
    @Override
    public Optional<AutoCloseable> holdUp(String name) {
        networks.forEach(each -> each.requests(TcpProxy.Mode.HOLD));
        return Optional.of(() -> networks.forEach(each -> each.requests(TcpProxy.Mode.PASS)));
    }

    @Override
    public Collection<TcpProxy> clientProxies() {
        return networks;
    }

    @Override
    public int restartableMembers() {
        return isAlone() ? 0 : networks.size();
    }

    @Override
    public Set<Fault> possible() {
        Set<Fault> all = EnumSet.allOf(Fault.class);
        all.removeIf(fault -> impossible().containsKey(fault.event()));
        return all;
    }

    @Override
    public Map<StoreEvent, String> impossible() {
        Map<StoreEvent, String> all = new HashMap<>();
        if (isAlone()) {
            all.put(StoreEvent.FAILOVER, "a server that is alone has none that takes over");
            all.put(StoreEvent.MINORITY_LOSS, "a server that is alone has no minority to lose");
        }
        if (clocks.isEmpty()) {
            all.put(StoreEvent.STORE_CLOCK_STEP, "there is no C compiler (cc) for what steps the clock of a process");
        }
        return all;
    }

    @Override
    public AutoCloseable begin(Fault fault) throws Exception {
        if (fault != Fault.CLOCK_FORWARD && fault != Fault.CLOCK_BACK) {
            return TcpProxy.begin(fault, networks);
        }
        ClockShim.Clock clock = clocks.get(isAlone() ? 0 : leader());
        clock.set(Duration.ofHours(fault == Fault.CLOCK_FORWARD ? 1 : -1));
        return () -> clock.set(Duration.ZERO);
    }
}
