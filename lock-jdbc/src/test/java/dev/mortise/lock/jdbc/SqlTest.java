package dev.mortise.lock.jdbc;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.mortise.lock.jdbc.internal.sql.Sql;
import org.junit.jupiter.api.Test;

class SqlTest {
    @Test
    void theLinesAreJoinedAndAQuotedNameStaysAsItIs() {
        String table = "\"a  ( {format} -- $1 \\\n\".t";
        assertThat(Sql.on(table).fill("""
                SELECT (
                    {format}
                )
                FROM {table}""")).isEqualTo("SELECT (1) FROM " + table);
    }

    @Test
    void anUnknownWordOrACommentIsRefused() {
        assertThatThrownBy(() -> Sql.on("t").fill("SELECT {now}")).hasMessage("{now}");
        assertThatThrownBy(() -> Sql.plain("DELETE FROM t -- old rows\nWHERE old"))
                .hasMessageContaining("comment");
    }
}
