package dev.mortise.examples;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.RealTime;
import dev.mortise.lock.tck.testing.ServerProcess;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import org.junit.jupiter.api.Test;

@RealTime
class CheckoutTest extends Programs {
    private static final String REFUSED = "409";

    private static final HttpClient HTTP = HttpClient.newHttpClient();

    private static String url(ServerProcess server, String name) {
        return awaitOutput(server, name + " listens on (\\S+)\n");
    }

    /** The body of a successful response, else its status. */
    static String send(String method, String url) throws Exception {
        HttpResponse<String> response = HTTP.send(
                HttpRequest.newBuilder(URI.create(url))
                        .method(method, HttpRequest.BodyPublishers.noBody())
                        .build(),
                HttpResponse.BodyHandlers.ofString());
        return response.statusCode() == 200 ? response.body().strip() : String.valueOf(response.statusCode());
    }

    @Test
    void aReservationOutlivesTheServerThatMadeIt() throws Exception {
        ServerProcess killed = start(Checkout.class, sqlite(), "--servers", "cart");
        ServerProcess survivor = start(Checkout.class, sqlite());
        String order = send("POST", url(killed, "cart") + "/reserve/A1");
        assertThat(send("POST", url(killed, "cart") + "/address/" + order)).isEqualTo("saved");
        killed.kill();

        String cart = url(survivor, "cart");
        String payment = url(survivor, "payment");
        assertThat(send("POST", cart + "/reserve/A1")).isEqualTo(REFUSED);
        assertThat(send("GET", payment + "/order/" + order)).matches("[45]\\d\\d s left");
        assertThat(send("POST", payment + "/pay/" + order)).isEqualTo("paid");
        assertThat(send("POST", payment + "/pay/" + order)).isEqualTo(REFUSED);
        assertThat(send("POST", cart + "/reserve/A1")).isEqualTo(REFUSED);
        assertThat(column("SELECT id FROM orders WHERE paid")).containsExactly(order);
    }

    @Test
    void requestsDoNotExtendAReservation() throws Exception {
        ServerProcess servers = start(Checkout.class, sqlite(), "--hold", "5s");
        String cart = url(servers, "cart");
        String order = send("POST", cart + "/reserve/A1");
        assertThat(order).hasSize(36);
        await().atMost(PATIENCE)
                .until(() -> send("POST", cart + "/address/" + order).equals(REFUSED));

        assertThat(send("POST", url(servers, "payment") + "/pay/" + order)).isEqualTo(REFUSED);
        await().atMost(PATIENCE).until(() -> send("POST", cart + "/reserve/A1").length() == 36);
    }
}
