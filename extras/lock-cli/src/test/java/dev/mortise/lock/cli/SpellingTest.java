package dev.mortise.lock.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.mortise.lock.LockClient;
import dev.mortise.lock.internal.config.StoreAddress;
import dev.mortise.lock.spi.Providers;
import dev.mortise.lock.spi.StoreUri;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** URIs as people type them, against the real providers. Nothing connects. */
class SpellingTest {
    private static StoreUri read(String uri) {
        return new StoreAddress(uri, Map.of(), Providers.find()).withSecrets();
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "' zookeeper://h/app \r\n' | zookeeper://h/app {}",
                "'\ufeffZK://h1, h2:1 /app\u00a0? tls = False' | zookeeper://h1,h2:1/app {tls=False}",
                "zookeeper://h/app%20 | zookeeper://h/app  {}",
                "valkey://h?prefix=a | redis://h {prefix=a}",
                "valkeys://h | rediss://h {}",
                "postgresql://h1, h2/db?lease=1m | jdbc:postgresql://h1,h2/db {lease=1m}",
                "mysql://u:p@h/db | jdbc:mysql://h/db {}",
                "mariadb://u:p@h/db | jdbc:mariadb://h/db {}",
                "jdbc:sqlite:/a.db ?strategy=table | jdbc:sqlite:/a.db {strategy=table}",
                "jdbc:h2:/a?schema=b;SCHEMA=c | jdbc:h2:/a {schema=b}"
            })
    void isAccepted(String uri, String meaning) {
        assertThat(read(uri) + " " + read(uri).options()).isEqualTo(meaning);
    }

    @Test
    void driverGetsOnlyItsOwnOptions() {
        StoreUri uri = read("postgres://app:p%40+w@h:1/db?strategy=table&sslmode=require");
        assertThat(uri.verbatim()).isEqualTo("jdbc:postgresql://h:1/db?sslmode=require");
        assertThat(uri.user()).contains("app");
        assertThat(uri.password()).contains("p@+w");
        assertThat(uri.options()).isEqualTo(Map.of("strategy", "table"));
    }

    @Test
    void existingFileKeepsItsOddName(@TempDir Path folder) throws IOException {
        String uri = "jdbc:sqlite:" + Files.createFile(folder.resolve("a.db;lease=5m"));
        assertThat(read(uri).verbatim()).isEqualTo(uri);
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "zookeeper://127.0.0.1:1/app;tls=true | ?name=value",
                "jdbc:sqlite:/none/a.db&lease=5m | ?name=value",
                "jdbc:sqlite:/none/a.db?lease=5m&lease=6m | given twice",
                "jdbc:h2:tcp://127.0.0.1:1/a?typo=1 | unknown option",
                "jdbc:h2:tcp://127.0.0.1:1/a;USER=sa?lease=5m | directly after the path",
                "jdbc:sqlite:/none/a.db;busy_timeout=5 | ?name=value",
                "jdbc:h2:tcp://127.0.0.1:1/a;strategy=table | ?name=value",
                "sqlite:/none/a.db | jdbc:sqlite:file",
                "redis://127.0.0.1:1?lease=30 | 30s",
                "redis://127.0.0.1:1?sentinel-password=a | redis+sentinel only",
                "rediss://127.0.0.1:1?tls=false | use redis://",
                "redis://:a@127.0.0.1:1?password-file=/none | remove one",
                "redis+sentinel://127.0.0.1:1/m?sentinel-password-file=/none | cannot be read"
            })
    void isRefusedWithTheRemedy(String uri, String remedy) {
        assertThatThrownBy(() -> LockClient.connect(uri))
                .isInstanceOf(IllegalArgumentException.class)
                .hasMessageContaining(remedy);
    }
}
