package dev.mortise.lock.jdbc;

import static dev.mortise.lock.jdbc.TestStore.claim;
import static dev.mortise.lock.jdbc.TestStore.granted;
import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.jdbc.internal.sql.Pages;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.StoreUri;
import java.nio.file.Path;
import java.sql.SQLException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** H2's collation and compatibility mode change neither listings, marks nor pruning. */
class H2ListingTest {
    @ParameterizedTest
    @ValueSource(strings = {"COLLATION=ENGLISH STRENGTH TERTIARY", "MODE=Oracle", "MODE=MSSQLServer"})
    void settingsDoNotMatter(String setting, @TempDir Path folder) throws SQLException {
        String url = "jdbc:h2:" + folder.resolve("app") + ";" + setting;
        StoreUri uri = StoreUri.parse(url, Map.of());
        try (LockBackend client = new H2Provider().open(uri, TestStore.context(TestStore.CALL_TIMEOUT))) {
            assertThat(client.advance(claim("a"), 0, 1)).isEmpty();
            List.of("a", "Ab", "ab", "b").forEach(name -> granted(client, claim(name)));

            assertThat(client.holders("a", 10)).containsOnlyKeys("a", "ab");
            assertThat(client.holders("", 3)).hasSize(3);
            assertThat(client.advance(claim("a"), 0, 1)).hasValue(1);
            PruningTest.addOldRows(url, Pages.ROWS + 10);
            assertThat(client.holders("", 10)).hasSize(4);
            assertThat(JdbcLocks.prune(url, Map.of(), Duration.ofDays(1))).isEqualTo(Pages.ROWS + 10);
        }
    }
}
