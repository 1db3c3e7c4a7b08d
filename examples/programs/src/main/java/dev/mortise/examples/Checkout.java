package dev.mortise.examples;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.LockStores;
import dev.mortise.lock.Stakes;
import dev.mortise.lock.jdbc.StaleTokenException;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.sql.SQLException;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/** Two HTTP servers with a lock client each. The cart reserves a seat for ten minutes in all, and the payment sells it. */
public final class Checkout {
    private static final int LONGEST_BODY = 1000;

    private interface Route {
        /** Takes the last part of the path and the request body. Empty means a conflict. */
        Optional<String> handle(String key, String body) throws Exception;
    }

    private Checkout() {}

    public static void main(String[] args) throws Exception {
        Options.run(args, Map.of("--servers", "cart,payment", "--hold", "10m"), options -> {
            List<String> servers = List.of(options.text("--servers").split(",", -1));
            if (!List.of("cart", "payment").containsAll(servers)) {
                throw new IllegalArgumentException("--servers must be cart, payment or cart,payment");
            }
            for (String name : servers) {
                serve(name, options);
            }
        });
    }

    private static void serve(String name, Options options) throws IOException, SQLException {
        // Fails now, and not in the first request, if the store has no hand-over.
        LockClient locks = LockStores.of(options.connect()).withHandover(Stakes.LOW);
        Orders orders = new Orders(locks, options.database(Orders.TABLE), options.duration("--hold"));
        HttpServer server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        String url = "http://localhost:" + server.getAddress().getPort();
        String usage;
        if (name.equals("cart")) {
            route(server, "POST", "/reserve/", (seat, body) -> orders.reserve(seat));
            route(server, "POST", "/address/", (id, body) -> when(orders.setAddress(id, body), "saved"));
            usage = "  order=$(curl -s -X POST " + url + "/reserve/A1)\n  curl -d 'Main Street 1' " + url
                    + "/address/$order";
        } else {
            route(
                    server,
                    "GET",
                    "/order/",
                    (id, body) -> orders.timeLeft(id).map(left -> left.toSeconds() + " s left"));
            route(server, "POST", "/pay/", (id, body) -> when(orders.pay(id), "paid"));
            usage = "  curl " + url + "/order/$order\n  curl -X POST " + url + "/pay/$order";
        }
        server.start();
        System.out.println(name + " listens on " + url + "\n" + usage);
    }

    private static Optional<String> when(boolean done, String response) {
        return done ? Optional.of(response) : Optional.empty();
    }

    private static void route(HttpServer server, String method, String path, Route route) {
        server.createContext(path, exchange -> {
            try (exchange) {
                handle(exchange, method, exchange.getRequestURI().getPath().substring(path.length()), route);
            }
        });
    }

    private static void handle(HttpExchange exchange, String method, String key, Route route) throws IOException {
        byte[] body = exchange.getRequestBody().readNBytes(LONGEST_BODY + 1);
        if (!exchange.getRequestMethod().equals(method) || key.isEmpty() || body.length > LONGEST_BODY) {
            respond(exchange, 400, "use " + method + " with a seat or an order id, and a short body");
            return;
        }
        try {
            Optional<String> response = route.handle(key, new String(body, StandardCharsets.UTF_8));
            respond(
                    exchange,
                    response.isPresent() ? 200 : 409,
                    response.orElse("the seat is taken, or the order has ended"));
        } catch (StaleTokenException e) {
            respond(exchange, 409, "the order has ended");
        } catch (IllegalArgumentException e) {
            respond(exchange, 400, String.valueOf(e.getMessage()));
        } catch (Exception e) {
            System.err.println(method + " failed: " + e);
            respond(exchange, 503, "try again");
        }
    }

    private static void respond(HttpExchange exchange, int status, String text) throws IOException {
        byte[] bytes = (text + "\n").getBytes(StandardCharsets.UTF_8);
        exchange.getResponseHeaders().set("Content-Type", "text/plain; charset=utf-8");
        exchange.sendResponseHeaders(status, bytes.length);
        exchange.getResponseBody().write(bytes);
    }
}
