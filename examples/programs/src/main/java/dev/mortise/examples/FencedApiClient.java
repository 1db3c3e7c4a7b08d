package dev.mortise.examples;

import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse;
import java.net.http.HttpResponse.BodyHandlers;
import java.time.Duration;
import java.util.Optional;

/** The client of one value of {@link FencedApi}. */
final class FencedApiClient {
    /** A later holder has used the value. A retry with the same token cannot succeed. */
    static final class StaleTokenException extends RuntimeException {
        private static final long serialVersionUID = 1;

        StaleTokenException(String message) {
            super(message);
        }
    }

    private final HttpClient http =
            HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
    private final URI value;

    FencedApiClient(URI value) {
        this.value = value;
    }

    Optional<String> get(long token) throws IOException, InterruptedException {
        return send(HttpRequest.newBuilder(value).GET(), token);
    }

    void put(long token, String text) throws IOException, InterruptedException {
        if (send(HttpRequest.newBuilder(value).PUT(BodyPublishers.ofString(text)), token)
                .isEmpty()) {
            throw new IOException(value + " does not exist");
        }
    }

    private Optional<String> send(HttpRequest.Builder request, long token) throws IOException, InterruptedException {
        request.header("Fencing-Token", Long.toString(token)).timeout(Duration.ofSeconds(30));
        HttpResponse<String> response = http.send(request.build(), BodyHandlers.ofString());
        return switch (response.statusCode()) {
            case 200 -> Optional.of(response.body().strip());
            case 404 -> Optional.empty();
            case 409 -> throw new StaleTokenException(response.body().strip());
            default -> throw new IOException("status " + response.statusCode() + ": " + response.body());
        };
    }
}
