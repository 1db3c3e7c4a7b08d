package dev.mortise.examples;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.sun.net.httpserver.HttpExchange;
import dev.mortise.examples.Http.Reply;
import dev.mortise.lock.FileFence;
import java.io.IOException;
import java.math.BigInteger;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;

/** A service that keeps values, and refuses a caller whose lease has ended. It takes no lock itself. */
public final class FencedApi {
    private final Path folder;

    FencedApi(Path folder, Http http) throws IOException {
        this.folder = Files.createDirectories(folder);
        http.route(List.of("GET", "PUT"), "/values/", this::handle);
    }

    public static void main(String[] args) throws Exception {
        Options.run(args, Map.of(), options -> {
            Http http = new Http();
            new FencedApi(options.folder().resolve("values"), http);
            http.start(
                    "api",
                    "curl -X PUT -H 'Fencing-Token: 8' -d new URL/values/a",
                    "curl -X PUT -H 'Fencing-Token: 7' -d late URL/values/a",
                    "curl -H 'Fencing-Token: 8' URL/values/a");
        });
    }

    private Reply handle(HttpExchange request, String key, String body) throws IOException {
        if (!key.matches("[a-z0-9_-]{1,64}")) {
            return new Reply(400, "a key has up to 64 lower-case letters, digits, - and _");
        }
        String header = String.join(",", request.getRequestHeaders().getOrDefault("Fencing-Token", List.of()));
        if (!header.matches("[1-9][0-9]{0,18}") || new BigInteger(header).bitLength() > 63) {
            return new Reply(400, "send the lease's token in one header Fencing-Token");
        }
        long token = Long.parseLong(header);
        FileFence value = new FileFence(folder.resolve(key));
        try {
            if (request.getRequestMethod().equals("PUT")) {
                value.replace(token, body.getBytes(UTF_8));
                return Reply.ok("saved");
            }
            return value.read(token)
                    .map(bytes -> Reply.ok(new String(bytes, UTF_8)))
                    .orElse(new Reply(404, "no value"));
        } catch (FileFence.StaleTokenException e) {
            return Reply.conflict("token " + token + " is stale");
        }
    }
}
