package dev.mortise.lock.jdbc.internal.postgres;

import static org.assertj.core.api.Assertions.assertThat;

import java.sql.SQLException;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class PostgresErrorsTest {
    /** File descriptors, memory and connections become free again. A full disk and a configured limit remain. */
    @ParameterizedTest
    @CsvSource({"53000, true", "53200, true", "53300, true", "53100, false", "53400, false"})
    void onlyAShortageThatEndsByItselfIsRetried(String state, boolean retried) {
        PostgresErrors errors = new PostgresErrors("mortise_lock", "public");
        SQLException error = new SQLException("refused", state);
        assertThat(errors.isBusy(error)).isEqualTo(retried);
        assertThat(errors.isBroken(error)).isFalse();
        assertThat(errors.mayHaveTakenEffect(error)).isFalse();
    }
}
