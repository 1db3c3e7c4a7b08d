package dev.mortise.lock.spring.internal.reactive;

import dev.mortise.lock.jdbc.internal.sql.FencePruning;
import io.r2dbc.spi.R2dbcException;
import io.r2dbc.spi.Row;
import io.r2dbc.spi.RowMetadata;
import java.sql.SQLException;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import org.springframework.dao.DataAccessException;
import org.springframework.r2dbc.core.DatabaseClient;
import reactor.core.publisher.Mono;

/** Runs JDBC's form of a statement over R2DBC on PostgreSQL, outside any transaction. It blocks. */
record R2dbcStatements(DatabaseClient database, Runnable beforeStatement) implements FencePruning.Database {
    @Override
    public List<@Nullable String[]> query(String sql, Object... parameters) throws SQLException {
        return await(
                statement(sql, parameters).map(R2dbcStatements::texts).all().collectList());
    }

    @Override
    public long update(String sql, Object... parameters) throws SQLException {
        return await(statement(sql, parameters).fetch().rowsUpdated());
    }

    private static <T> T await(Mono<T> result) throws SQLException {
        try {
            return Objects.requireNonNull(result.block(FencePruning.TIMEOUT));
        } catch (DataAccessException e) {
            // The caller knows a conflict by its state.
            String state = e.getCause() instanceof R2dbcException cause ? cause.getSqlState() : null;
            throw new SQLException(e.getMessage(), state, e);
        }
    }

    private DatabaseClient.GenericExecuteSpec statement(String sql, Object[] parameters) {
        beforeStatement.run();
        String numbered = sql;
        for (int i = 1; i <= parameters.length; i++) {
            numbered = numbered.replaceFirst("\\?", "\\$" + i);
        }
        return database.sql(numbered).bindValues(List.of(parameters));
    }

    private static @Nullable String[] texts(Row row, RowMetadata columns) {
        @Nullable
        String[] texts = new @Nullable String[columns.getColumnMetadatas().size()];
        for (int i = 0; i < texts.length; i++) {
            texts[i] = Objects.toString(row.get(i), null);
        }
        return texts;
    }
}
