package dev.mortise.lock.bench;

import dev.mortise.lock.etcd.EtcdCluster;
import dev.mortise.lock.etcd.EtcdServer;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** One etcd, or a cluster of three, with the default election timeout. Each change is on disk before its response. */
final class EtcdServers implements Servers {
    /** Includes the messages of streams. */
    private static final Pattern MESSAGES =
            Pattern.compile("(?m)^grpc_server_msg_received_total\\{grpc_method=\"(\\w+)\".*\\} (\\S+)");

    private static final String[] SETTINGS = EtcdServer.DEFAULT_ELECTIONS.toArray(String[]::new);

    private final List<EtcdServer> members;

    EtcdServers(Deployment deployment) {
        members =
                deployment == Deployment.LOOPBACK ? List.of(new EtcdServer(SETTINGS)) : EtcdCluster.direct(3, SETTINGS);
    }

    @Override
    public List<Integer> ports() {
        return members.stream().map(EtcdServer::port).toList();
    }

    @Override
    public List<Integer> remotePorts() {
        return members.stream()
                .filter(member -> !member.isLeader())
                .limit(1)
                .map(EtcdServer::port)
                .toList();
    }

    @Override
    public void restart(int member) {
        members.get(member).stop();
        members.get(member).start();
    }

    @Override
    public String version() {
        return "etcd " + members.get(0).version();
    }

    @Override
    public Counts counts() {
        Map<String, Long> calls = new TreeMap<>();
        for (EtcdServer member : members) {
            Matcher messages = MESSAGES.matcher(member.metrics());
            while (messages.find()) {
                calls.merge(messages.group(1), (long) Double.parseDouble(messages.group(2)), Long::sum);
            }
        }
        return new Counts(
                calls, calls.values().stream().mapToLong(Long::longValue).sum(), 0, cpu().toNanos() / 1e9);
    }

    @Override
    public Duration cpu() {
        return Servers.cpu(members.stream().map(EtcdServer::pid).toList());
    }

    @Override
    public void close() {
        members.forEach(EtcdServer::close);
    }
}
