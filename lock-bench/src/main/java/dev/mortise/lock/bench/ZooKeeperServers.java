package dev.mortise.lock.bench;

import dev.mortise.lock.zookeeper.ZooKeeperCluster;
import dev.mortise.lock.zookeeper.ZooKeeperServer;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/** One ZooKeeper, or an ensemble of three, with the sample configuration's timeouts. Each change is on disk before its response. */
final class ZooKeeperServers implements Servers {
    private static final String[] SETTINGS = {"tickTime=2000", "initLimit=10", "syncLimit=5"};

    private final List<ZooKeeperServer> members;

    ZooKeeperServers(Deployment deployment) {
        members = deployment == Deployment.LOOPBACK
                ? List.of(new ZooKeeperServer(SETTINGS))
                : ZooKeeperCluster.direct(3, SETTINGS);
    }

    @Override
    public List<Integer> ports() {
        return members.stream().map(ZooKeeperServer::port).toList();
    }

    @Override
    public List<Integer> remotePorts() {
        return members.stream()
                .filter(member -> !member.role().equals("leader"))
                .limit(1)
                .map(ZooKeeperServer::port)
                .toList();
    }

    @Override
    public void restart(int member) {
        members.get(member).stop();
        members.get(member).start();
        ZooKeeperCluster.awaitMember(members.get(member));
    }

    @Override
    public String version() {
        return "ZooKeeper "
                + members.get(0).metrics().getOrDefault("version", "").replaceAll("-.*", "");
    }

    private static long count(Map<String, String> values, String name) {
        return (long) Double.parseDouble(values.getOrDefault(name, "0"));
    }

    /** Writes go through the log. Reads include pings. */
    @Override
    public Counts counts() {
        Map<String, Long> calls = new TreeMap<>();
        long packets = 0;
        for (ZooKeeperServer member : members) {
            Map<String, String> values = member.metrics();
            calls.merge("reads", count(values, "cnt_readlatency"), Long::sum);
            calls.merge("writes", count(values, "cnt_updatelatency"), Long::sum);
            packets += count(values, "packets_received");
        }
        return new Counts(calls, packets, members.size(), cpu().toNanos() / 1e9);
    }

    @Override
    public Duration cpu() {
        return Servers.cpu(members.stream().map(ZooKeeperServer::pid).toList());
    }

    @Override
    public void close() {
        members.forEach(ZooKeeperServer::close);
    }
}
