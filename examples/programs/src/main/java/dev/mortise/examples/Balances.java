package dev.mortise.examples;

import static dev.mortise.examples.Database.query;
import static java.nio.charset.StandardCharsets.UTF_8;

import dev.mortise.lock.FileFence;
import dev.mortise.lock.Lease;
import dev.mortise.lock.jdbc.JdbcFence;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.SQLException;
import java.util.List;
import javax.sql.DataSource;

/** The resources of {@link PausedHolder}: a row, a file and an API, each without and with a fence. */
final class Balances {
    interface Read {
        String with(Lease lease) throws Exception;
    }

    interface Write {
        void with(Lease lease, String amount) throws Exception;
    }

    record Balance(String name, Read read, Write write) {}

    private static final String READ = "SELECT amount FROM balances WHERE id = ?";
    private static final String WRITE = "REPLACE INTO balances VALUES (?, ?)";

    private Balances() {}

    static List<Balance> open(Path folder, String url) throws SQLException {
        Database database = new Database(folder.resolve("data.db"), "balances (id TEXT PRIMARY KEY, amount TEXT)");
        DataSource dataSource = database.dataSource();
        JdbcFence fence = new JdbcFence();
        Path plainFile = folder.resolve("plain.txt");
        FileFence file = new FileFence(folder.resolve("balance.txt"));
        FencedApiClient plainApi = new FencedApiClient(URI.create(url + "/unfenced/balance"));
        FencedApiClient api = new FencedApiClient(URI.create(url + "/values/balance"));
        return List.of(
                new Balance(
                        "row, no fence",
                        lease -> database.execute(List.of(), READ, "plain").get(0),
                        (lease, amount) -> database.execute(List.of(), WRITE, "plain", amount)),
                new Balance(
                        "row, fenced",
                        lease -> fence.transaction(dataSource, lease, c -> query(c, READ, "fenced"))
                                .get(0),
                        (lease, amount) ->
                                fence.transaction(dataSource, lease, c -> query(c, WRITE, "fenced", amount))),
                new Balance(
                        "file, no fence",
                        lease -> Files.readString(plainFile),
                        (lease, amount) -> Files.writeString(plainFile, amount)),
                new Balance(
                        "file, fenced",
                        lease -> new String(file.read(lease.token()).orElseThrow(), UTF_8),
                        (lease, amount) -> file.replace(lease.token(), amount.getBytes(UTF_8))),
                overHttp("API, no fence", plainApi),
                overHttp("API, fenced", api));
    }

    private static Balance overHttp(String name, FencedApiClient api) {
        return new Balance(
                name, lease -> api.get(lease.token()).orElseThrow(), (lease, amount) -> api.put(lease.token(), amount));
    }
}
