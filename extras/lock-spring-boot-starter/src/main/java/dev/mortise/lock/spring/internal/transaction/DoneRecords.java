package dev.mortise.lock.spring.internal.transaction;

import dev.mortise.lock.Lease;
import dev.mortise.lock.jdbc.JdbcFence;
import dev.mortise.lock.jdbc.internal.sql.FenceStatements;
import dev.mortise.lock.jdbc.internal.sql.StoredLayout;
import dev.mortise.lock.spring.internal.method.LockedMethod;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import javax.sql.DataSource;
import org.jspecify.annotations.Nullable;
import org.springframework.dao.InvalidDataAccessApiUsageException;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DataSourceUtils;
import org.springframework.jdbc.datasource.DelegatingDataSource;
import org.springframework.jdbc.datasource.SingleConnectionDataSource;

/** The records of fenced methods with {@code onceFor}, in the database of a JDBC or JPA transaction. Thread-safe. */
public record DoneRecords(DataSource database) implements FencePruner.Table {
    private static final JdbcFence FENCE = new JdbcFence();
    private static final String POSTGRES_ABORTED = "25P02";
    private static final String POSTGRES_DUPLICATE_KEY = "23505";

    public boolean isDone(Lease lease) {
        return new JdbcTemplate(database).execute((Connection transaction) -> FENCE.isDone(transaction, lease.name()));
    }

    /**
     * Returns false if the method has caught a duplicate key on PostgreSQL, whose commit then rolls back without an error.
     * Throws if it has caught any other error that cost the transaction, because its sender must deliver the event again.
     */
    public boolean record(LockedMethod method, Lease lease) {
        return new JdbcTemplate(database).execute((Connection proxy) -> {
            // The proxy would throw after the transaction's timeout, and Spring would then still commit.
            Connection transaction = DataSourceUtils.getTargetConnection(proxy);
            boolean isPostgres =
                    transaction.getMetaData().getDatabaseProductName().equals("PostgreSQL");
            if (!isPostgres && hasRestarted(transaction, lease)) {
                throw lostItsWork(method, null);
            }
            try {
                FENCE.recordDone(transaction, lease.name(), method.interval());
                if (isPostgres) {
                    CurrentTransaction.checkLast(() -> refuseIfAborted(method));
                }
                return true;
            } catch (SQLException e) {
                if (!POSTGRES_ABORTED.equals(e.getSQLState())) {
                    throw e;
                }
                // The driver gives the transaction's first error as the cause.
                if (e.getCause() instanceof SQLException first && POSTGRES_DUPLICATE_KEY.equals(first.getSQLState())) {
                    return false;
                }
                throw lostItsWork(method, e);
            }
        });
    }

    /** A callback or an entity's hook can still fail a statement after the record. */
    private void refuseIfAborted(LockedMethod method) {
        new JdbcTemplate(database).execute((Connection proxy) -> {
            try (PreparedStatement probe =
                    DataSourceUtils.getTargetConnection(proxy).prepareStatement("SELECT 1")) {
                return probe.execute();
            } catch (SQLException e) {
                if (POSTGRES_ABORTED.equals(e.getSQLState())) {
                    throw lostItsWork(method, e);
                }
                throw e;
            }
        });
    }

    /**
     * After a deadlock, the other databases roll back and begin a new transaction, which lacks the token. PostgreSQL fails
     * each later statement instead, and under SERIALIZABLE this read would conflict with other events.
     */
    private static boolean hasRestarted(Connection transaction, Lease lease) throws SQLException {
        try (PreparedStatement read = transaction.prepareStatement(FenceStatements.IN_SNAPSHOT)) {
            read.setString(1, StoredLayout.encode(lease.name()));
            try (ResultSet row = read.executeQuery()) {
                return !row.next() || row.getLong(1) != lease.token();
            }
        }
    }

    private static RuntimeException lostItsWork(LockedMethod method, @Nullable SQLException cause) {
        return new InvalidDataAccessApiUsageException(
                method
                        + " has returned, but its database has rolled its work back, as after an SQL error that it has caught;"
                        + " deliver the event again, and let such an error end the method",
                cause);
    }

    @Override
    public void prune(Runnable beforeStatement) throws SQLException {
        if (database.isWrapperFor(SingleConnectionDataSource.class)) {
            throw new SQLException(
                    "the DataSource gives all threads one connection, which the application may be using");
        }
        FENCE.pruneDone(new DelegatingDataSource(database) {
            @Override
            public Connection getConnection() throws SQLException {
                beforeStatement.run();
                return super.getConnection();
            }
        });
    }
}
