package dev.mortise.examples;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.util.concurrent.Executors;

/** A plain-text HTTP server on a free local port. It handles requests concurrently. */
final class Http {
    private static final int LONGEST_BODY = 1000;

    record Reply(int status, String text) {
        static final Reply RETRY = new Reply(503, "try again");

        static Reply ok(String text) {
            return new Reply(200, text);
        }

        static Reply conflict(String text) {
            return new Reply(409, text);
        }
    }

    interface Route {
        /** Takes the rest of the path and the request body. An exception tells the client to retry. */
        Reply handle(String key, String body) throws Exception;
    }

    private final HttpServer server;

    Http() throws IOException {
        server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        server.setExecutor(Executors.newCachedThreadPool());
    }

    void route(String method, String path, Route route) {
        server.createContext(path, exchange -> {
            try (exchange) {
                Reply reply = handle(exchange, method, path, route);
                byte[] bytes = (reply.text() + "\n").getBytes(StandardCharsets.UTF_8);
                exchange.getResponseHeaders().set("Content-Type", "text/plain; charset=utf-8");
                exchange.sendResponseHeaders(reply.status(), bytes.length);
                exchange.getResponseBody().write(bytes);
            }
        });
    }

    /** Starts the server, and prints commands to try, with its address in place of {@code URL}. */
    void start(String name, String... commands) {
        server.start();
        String url = "http://localhost:" + server.getAddress().getPort();
        System.out.println(name + " listens on " + url + "\n  "
                + String.join("\n  ", commands).replace("URL", url));
    }

    private static Reply handle(HttpExchange exchange, String method, String path, Route route) throws IOException {
        String key = exchange.getRequestURI().getPath().substring(path.length());
        byte[] body = exchange.getRequestBody().readNBytes(LONGEST_BODY + 1);
        if (!exchange.getRequestMethod().equals(method) || key.isEmpty() || body.length > LONGEST_BODY) {
            return new Reply(400, "use " + method + " " + path + "ID, with a short body");
        }
        try {
            return route.handle(key, new String(body, StandardCharsets.UTF_8));
        } catch (IllegalArgumentException e) {
            return new Reply(400, String.valueOf(e.getMessage()));
        } catch (Exception e) {
            System.err.println(method + " " + path + " failed: " + e);
            return Reply.RETRY;
        }
    }
}
