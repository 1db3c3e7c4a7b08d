package dev.mortise.lock.redis;

import java.util.List;

/** The running servers behind one URI scheme. */
record Topology(String uri, List<RedisServer> masters, List<RedisServer> sentinels, Runnable stop)
        implements AutoCloseable {
    static Topology start(String scheme) {
        if (scheme.equals("redis+sentinel")) {
            RedisSentinels all = new RedisSentinels(1, null, null);
            // A test's pauses must not start a failover.
            all.sentinels.get(0).ask("SENTINEL", "SET", RedisSentinels.MASTER, "down-after-milliseconds", "600000");
            return new Topology(all.uri().orElseThrow(), List.of(all.master()), all.sentinels, all::close);
        }
        if (scheme.equals("redis+cluster")) {
            RedisCluster cluster = new RedisCluster();
            return new Topology(cluster.uri().orElseThrow(), cluster.masters, List.of(), cluster::close);
        }
        RedisServer server = new RedisServer();
        return new Topology("redis://127.0.0.1:" + server.port(), List.of(server), List.of(), server::close);
    }

    void askMasters(String... words) {
        masters.forEach(master -> master.ask(words));
    }

    boolean hasSubscriber() {
        return masters.stream()
                .anyMatch(master -> !((List<?>) master.ask("PUBSUB", "CHANNELS", "mortise:*")).isEmpty());
    }

    @Override
    public void close() {
        stop.run();
    }
}
