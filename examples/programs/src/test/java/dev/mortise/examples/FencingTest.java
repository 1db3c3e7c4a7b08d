package dev.mortise.examples;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.mortise.lock.Lease;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.redis.RedisServer;
import dev.mortise.lock.tck.testing.ServerProcess;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import redis.clients.jedis.Jedis;

class FencingTest extends Programs {
    @Test
    @Thorough
    void aPausedHolderLosesAnUpdateOnlyWithoutTheFence() {
        ServerProcess demonstration = start(PausedHolder.class, "");
        awaitExit(demonstration);
        for (String resource : List.of("row", "file", "API")) {
            assertThat(demonstration.log().replaceAll(" +", " "))
                    .contains(resource + ", no fence A's write is accepted, balance 101: B's deposit is LOST")
                    .contains(resource + ", fenced A's write is refused, balance 110: B's deposit is kept");
        }
        assertThat(data).isEmptyDirectory();
    }

    @Test
    void theApiRefusesStaleAndMalformedTokens() throws Exception {
        Http http = own(new Http());
        new FencedApi(data, http);
        URI value = URI.create(http.listen() + "/values/a");
        FencedApiClient api = new FencedApiClient(value);
        assertThat(api.get(8)).isEmpty();
        assertThatThrownBy(() -> api.put(7, "late")).isInstanceOf(FencedApiClient.StaleTokenException.class);
        api.put(Long.MAX_VALUE, "new");
        assertThatThrownBy(() -> api.get(Long.MAX_VALUE - 1)).isInstanceOf(FencedApiClient.StaleTokenException.class);

        HttpClient client = HttpClient.newHttpClient();
        for (List<String> tokens : List.of(
                List.<String>of(),
                List.of(""),
                List.of("0"),
                List.of("-9"),
                List.of("9e9"),
                List.of("9", "9"),
                List.of("9223372036854775808"))) {
            HttpRequest.Builder request = HttpRequest.newBuilder(value).PUT(HttpRequest.BodyPublishers.ofString("bad"));
            tokens.forEach(token -> request.header("Fencing-Token", token));
            assertThat(client.send(request.build(), HttpResponse.BodyHandlers.ofString())
                            .statusCode())
                    .as("%s", tokens)
                    .isEqualTo(400);
        }
        assertThatThrownBy(() -> new FencedApiClient(value.resolve("%2E%2E%2Fb")).put(1, ""))
                .hasMessageContaining("400");
        assertThat(api.get(Long.MAX_VALUE)).contains("new");
    }

    @Test
    void theGuidesScriptTellsNeighbouringTokensApart() throws Exception {
        String guide = Files.readString(Path.of("../../docs/guides/fencing.md"));
        String script = guide.split("```lua\n", 2)[1].split("```", 2)[0];
        int port = own(new RedisServer()).port();
        Jedis jedis = own(new Jedis("127.0.0.1", port));
        try (LockClient locks = LockClient.connect("redis://127.0.0.1:" + port + "?token-epoch=1")) {
            for (int i = 0; i < 50; i++) {
                try (Lease lease = locks.lock("account").acquire()) {
                    String token = Long.toString(lease.token());
                    Object balance = jedis.eval(script, List.of("account:42"), List.of(token));
                    jedis.eval(script, List.of("account:42"), List.of(token, "110"));

                    assertThat(balance).isEqualTo(i == 0 ? null : "110");
                    for (long stale : new long[] {lease.token() - 1, 99}) {
                        assertThatThrownBy(() -> jedis.eval(script, 1, "account:42", Long.toString(stale), "101"))
                                .hasMessageStartingWith("STALE");
                    }
                }
            }
        }
        assertThatThrownBy(() -> jedis.eval(script, 1, "account:42", "7.2057594037927936E16", "101"))
                .hasMessageContaining("digits");
        assertThat(jedis.hget("account:42", "value")).isEqualTo("110");
    }
}
