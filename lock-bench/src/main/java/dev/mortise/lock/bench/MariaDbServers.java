package dev.mortise.lock.bench;

import dev.mortise.lock.jdbc.MariaDbServer;
import java.time.Duration;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;

/** One MariaDB or MySQL server that syncs its commits to disk, with the tables that the peers need. */
final class MariaDbServers implements Servers {
    private final MariaDbServer server;
    private final boolean mySql;

    MariaDbServers(boolean mySql) {
        this.mySql = mySql;
        String connections = "--max-connections=1000";
        server = mySql ? MariaDbServer.mySql(Map.of(), connections) : new MariaDbServer(connections);
        server.sql(JdbcPeers.TABLES);
        server.sql("CREATE DATABASE row_locks");
    }

    /** The JDBC URL without options. */
    static String database(List<Integer> ports, String name) {
        return "jdbc:mariadb://127.0.0.1:" + ports.get(0) + "/" + name;
    }

    static String url(List<Integer> ports) {
        return database(ports, "test") + "?user=test";
    }

    static String mySqlDatabase(List<Integer> ports, String name) {
        return "jdbc:mysql://127.0.0.1:" + ports.get(0) + "/" + name;
    }

    static String mySqlUrl(List<Integer> ports) {
        return mySqlDatabase(ports, "test") + "?user=test";
    }

    @Override
    public List<Integer> ports() {
        return List.of(server.port());
    }

    @Override
    public String version() {
        return (mySql ? "MySQL " : "MariaDB ") + server.text("SELECT version()").replaceAll("-.*", "");
    }

    /** Counts statements by kind, and uses the server's Questions counter as the number of requests. */
    @Override
    public Counts counts() {
        Map<String, Long> calls = new TreeMap<>();
        long[] questions = new long[1];
        server.rows("SHOW GLOBAL STATUS WHERE Variable_name LIKE 'Com\\_%' OR Variable_name = 'Questions'")
                .forEach(row -> {
                    String name = row.get(0).toLowerCase(Locale.ROOT);
                    if (name.equals("questions")) {
                        questions[0] = Long.parseLong(row.get(1));
                    } else if (!name.startsWith("com_show") && !name.startsWith("com_stmt")) {
                        calls.put(name.substring("com_".length()), Long.valueOf(row.get(1)));
                    }
                });
        // Between two readings, one request is the reading itself.
        return new Counts(calls, questions[0], 1, cpu().toNanos() / 1e9);
    }

    @Override
    public Duration cpu() {
        return Servers.cpu(List.of(server.pid()));
    }

    @Override
    public void close() {
        server.close();
    }
}
