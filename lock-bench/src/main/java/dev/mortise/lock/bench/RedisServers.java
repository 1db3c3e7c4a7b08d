package dev.mortise.lock.bench;

import dev.mortise.lock.redis.RedisServer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/** Independent Redis servers. They have persistence only in the restart scenario. */
final class RedisServers implements Servers {
    private final List<RedisServer> servers = new ArrayList<>();

    RedisServers(int count, Deployment deployment) {
        for (int i = 0; i < count; i++) {
            servers.add(new RedisServer("--appendonly", deployment == Deployment.CLUSTER ? "yes" : "no"));
        }
    }

    @Override
    public void restart(int member) {
        servers.get(member).restart();
    }

    @Override
    public List<Integer> ports() {
        return servers.stream().map(RedisServer::port).toList();
    }

    @Override
    public String version() {
        return "redis-server " + servers.get(0).info("server").get("redis_version");
    }

    @Override
    public Counts counts() {
        Map<String, Long> calls = new TreeMap<>();
        long reads = 0;
        double cpuSeconds = 0;
        for (RedisServer server : servers) {
            for (Map.Entry<String, String> line : server.info("all").entrySet()) {
                String value = line.getValue();
                if (line.getKey().startsWith("cmdstat_")) {
                    calls.merge(
                            line.getKey().substring("cmdstat_".length()),
                            Long.valueOf(value.substring("calls=".length(), value.indexOf(','))),
                            Long::sum);
                } else if (line.getKey().equals("total_reads_processed")) {
                    reads += Long.parseLong(value);
                } else if (line.getKey().equals("used_cpu_sys") || line.getKey().equals("used_cpu_user")) {
                    cpuSeconds += Double.parseDouble(value);
                }
            }
        }
        calls.remove("info");
        // Each reading causes two socket reads per server: its request, and the close of the previous reading's
        // connection.
        return new Counts(calls, reads, 2L * servers.size(), cpuSeconds);
    }

    @Override
    public Duration cpu() {
        return Servers.cpu(servers.stream().map(RedisServer::pid).toList());
    }

    @Override
    public void close() {
        servers.forEach(RedisServer::close);
    }
}
