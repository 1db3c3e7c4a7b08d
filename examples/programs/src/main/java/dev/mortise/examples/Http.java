package dev.mortise.examples;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;

/** A plain-text HTTP server on a free local port. It handles requests concurrently. */
final class Http implements AutoCloseable {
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

    interface Handler {
        /** As {@link Route}, with the request's method and headers. */
        Reply handle(HttpExchange request, String key, String body) throws Exception;
    }

    private final HttpServer server;

    private final ExecutorService threads = Executors.newCachedThreadPool();

    Http() throws IOException {
        server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        server.setExecutor(threads);
    }

    void route(String method, String path, Route route) {
        route(List.of(method), path, (request, key, body) -> route.handle(key, body));
    }

    void route(List<String> methods, String path, Handler handler) {
        server.createContext(path, exchange -> {
            try (exchange) {
                Reply reply = handle(exchange, methods, path, handler);
                byte[] bytes = (reply.text() + "\n").getBytes(StandardCharsets.UTF_8);
                exchange.getResponseHeaders().set("Content-Type", "text/plain; charset=utf-8");
                exchange.sendResponseHeaders(reply.status(), bytes.length);
                exchange.getResponseBody().write(bytes);
            }
        });
    }

    /** Starts the server, and returns its address. */
    String listen() {
        server.start();
        return "http://localhost:" + server.getAddress().getPort();
    }

    @Override
    public void close() {
        server.stop(0);
        threads.shutdown();
    }

    /** Starts the server, and prints commands to try, with its address in place of {@code URL}. */
    void start(String name, String... commands) {
        String url = listen();
        System.out.println(name + " listens on " + url + "\n  "
                + String.join("\n  ", commands).replace("URL", url));
    }

    private static Reply handle(HttpExchange exchange, List<String> methods, String path, Handler handler)
            throws IOException {
        String method = exchange.getRequestMethod();
        String key = exchange.getRequestURI().getPath().substring(path.length());
        byte[] body = exchange.getRequestBody().readNBytes(LONGEST_BODY + 1);
        if (!methods.contains(method) || key.isEmpty() || body.length > LONGEST_BODY) {
            return new Reply(400, "use " + String.join(" or ", methods) + " " + path + "ID, with a short body");
        }
        try {
            return handler.handle(exchange, key, new String(body, StandardCharsets.UTF_8));
        } catch (IllegalArgumentException e) {
            return new Reply(400, String.valueOf(e.getMessage()));
        } catch (Exception e) {
            System.err.println(method + " " + path + " failed: " + e);
            return Reply.RETRY;
        }
    }
}
