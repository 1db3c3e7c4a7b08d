package dev.mortise.lock.bench;

import dev.mortise.lock.mongodb.MongoServer;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.bson.Document;

/** A replica set with one member, whose default write concern waits for the journal. */
final class MongoServers implements Servers {
    private final MongoServer server = MongoServer.primary();

    @Override
    public List<Integer> ports() {
        return List.of(server.port());
    }

    @Override
    public String version() {
        return "MongoDB " + server.version();
    }

    @Override
    public Counts counts() {
        long requests = server.command(new Document("serverStatus", 1))
                .getEmbedded(List.of("network", "numRequests"), Number.class)
                .longValue();
        return new Counts(Map.of("commands", requests), requests, 1, cpu().toNanos() / 1e9);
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
