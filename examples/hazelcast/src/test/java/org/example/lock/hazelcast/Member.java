package org.example.lock.hazelcast;

import com.hazelcast.cluster.MembershipEvent;
import com.hazelcast.cluster.MembershipListener;
import com.hazelcast.config.Config;
import com.hazelcast.config.ServerSocketEndpointConfig;
import com.hazelcast.core.Hazelcast;
import com.hazelcast.core.HazelcastInstance;
import com.hazelcast.core.LifecycleEvent.LifecycleState;
import java.util.List;

/**
 * A member in its own JVM, which a test can kill. It prints the number of known members at each change, and exits when
 * its standard input closes, and so with its parent.
 *
 * <p>The arguments are: the cluster name, the port and the public address for members, the port and the public address
 * for clients, and the addresses of all members.
 */
final class Member {
    static final int PARTITIONS = 31;

    private static volatile boolean merging;

    private Member() {}

    public static void main(String[] arguments) throws Exception {
        Config config = HazelcastLocks.configure(new Config());
        config.setClusterName(arguments[0]);
        config.setProperty("hazelcast.logging.type", "none");
        config.setProperty("hazelcast.phone.home.enabled", "false");
        config.setProperty("hazelcast.shutdownhook.enabled", "false");
        config.setProperty("hazelcast.partition.count", String.valueOf(PARTITIONS));
        config.setProperty("hazelcast.operation.thread.count", "2");
        config.setProperty("hazelcast.socket.bind.any", "false");
        // The parts of a split cluster merge within seconds.
        config.setProperty("hazelcast.merge.first.run.delay.seconds", "1");
        config.setProperty("hazelcast.merge.next.run.delay.seconds", "1");
        config.setProperty("hazelcast.wait.seconds.before.join", "0");
        config.getMetricsConfig().setEnabled(false);
        config.getJetConfig().setEnabled(false);
        // Members and clients use separate ports, so that the network between members can fail alone.
        config.getAdvancedNetworkConfig()
                .setEnabled(true)
                .setMemberEndpointConfig(endpoint(arguments[1], arguments[2]))
                .setClientEndpointConfig(endpoint(arguments[3], arguments[4]));
        config.getAdvancedNetworkConfig().getJoin().getAutoDetectionConfig().setEnabled(false);
        config.getAdvancedNetworkConfig().getJoin().getMulticastConfig().setEnabled(false);
        config.getAdvancedNetworkConfig()
                .getJoin()
                .getTcpIpConfig()
                .setEnabled(true)
                .setMembers(List.of(arguments[5].split(",", -1)));
        HazelcastInstance member = Hazelcast.newHazelcastInstance(config);
        member.getCluster().addMembershipListener(new MembershipListener() {
            @Override
            public void memberAdded(MembershipEvent event) {
                report(member);
            }

            @Override
            public void memberRemoved(MembershipEvent event) {
                report(member);
            }
        });
        member.getLifecycleService().addLifecycleListener(event -> {
            merging = event.getState() == LifecycleState.MERGING;
            report(member);
        });
        report(member);
        while (System.in.read() >= 0) {
            // Reads until standard input closes.
        }
        Runtime.getRuntime().halt(0);
    }

    /** Prints 0 during a merge. A member rejoins before it merges its rows, which can still undo a release. */
    private static synchronized void report(HazelcastInstance member) {
        System.out.println(merging ? 0 : member.getCluster().getMembers().size());
    }

    private static ServerSocketEndpointConfig endpoint(String port, String publicAddress) {
        ServerSocketEndpointConfig endpoint = new ServerSocketEndpointConfig();
        endpoint.setPort(Integer.parseInt(port)).setPortAutoIncrement(false).setPublicAddress(publicAddress);
        endpoint.getInterfaces().setEnabled(true).addInterface("127.0.0.1");
        return endpoint;
    }
}
