package dev.mortise.lock.internal.config;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.QuietLog;
import dev.mortise.lock.spi.Providers;
import dev.mortise.lock.spi.StoreUri;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;

@ExtendWith(QuietLog.class)
class SecretFileTest {
    @TempDir
    Path folder;

    private StoreUri open(Path file) {
        return new StoreAddress("any://host", Map.of("password-file", file.toString()), Providers.find()).withSecrets();
    }

    @Test
    void theCurrentSecretFollowsTheFile() throws IOException {
        Path file = Files.writeString(folder.resolve("password"), "first\n");
        StoreUri uri = open(file);
        Files.writeString(file, "second\n");

        assertThat(uri.currentSecret("password")).contains("second");
        assertThat(uri.password()).contains("first");
    }

    @Test
    void theLastSecretStaysWhileTheFileIsEmptyOrMissing() throws IOException {
        Path file = Files.writeString(folder.resolve("password"), "first");
        StoreUri uri = open(file);

        Files.writeString(file, "");
        assertThat(uri.currentSecret("password")).contains("first");
        Files.delete(file);
        assertThat(uri.currentSecret("password")).contains("first");
        Files.writeString(file, "second");
        assertThat(uri.currentSecret("password")).contains("second");
    }

    @Test
    void aSecretWithoutAFileIsTheGivenOne() {
        StoreUri uri = StoreUri.parse("any://user:one@host?other-password=two", Map.of());

        assertThat(uri.currentSecret("password")).contains("one");
        assertThat(uri.currentSecret("other-password")).contains("two");
        assertThat(uri.currentSecret("absent")).isEmpty();
    }
}
