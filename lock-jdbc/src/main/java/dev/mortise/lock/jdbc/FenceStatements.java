package dev.mortise.lock.jdbc;

/** The statements of {@link JdbcFence} for each database. */
final class FenceStatements {
    /** In resource, token; out one row if that token is not older than the row's. */
    static final String SQLITE_RAISE = "INSERT INTO mortise_fence (resource, token) VALUES (?1, ?2)"
            + " ON CONFLICT (resource) DO UPDATE SET token = excluded.token WHERE excluded.token >= token"
            + " RETURNING token";

    /** In resource; out the largest token that it has seen. */
    static final String SQLITE_NEWEST = "SELECT token FROM mortise_fence WHERE resource = ?1";

    /** In resource, token; out one row if that token is not older than the row's. */
    static final String POSTGRES_RAISE = "INSERT INTO mortise_fence AS f (resource, token) VALUES (?, ?)"
            + " ON CONFLICT (resource) DO UPDATE SET token = excluded.token WHERE excluded.token >= f.token"
            + " RETURNING f.token";

    /** In resource; out the largest token that it has seen. */
    static final String POSTGRES_NEWEST = "SELECT token FROM mortise_fence WHERE resource = ?";

    /** In resource, token; out the largest token that the row has now. */
    static final String MARIADB_RAISE = "INSERT INTO mortise_fence (resource, token) VALUES (?, ?)"
            + " ON DUPLICATE KEY UPDATE token = GREATEST(token, VALUES(token)) RETURNING token";

    /** In resource; out the largest token that it has seen. */
    static final String MARIADB_NEWEST = "SELECT token FROM mortise_fence WHERE resource = ? FOR UPDATE";

    /** In resource, token, token. {@link #MARIADB_NEWEST} then reads the row. */
    static final String MYSQL_RAISE = "INSERT INTO mortise_fence (resource, token) VALUES (?, ?)"
            + " ON DUPLICATE KEY UPDATE token = GREATEST(token, ?)";

    /** In resource, token; out the token if it is not older than the row's. */
    static final String H2_RAISE = "SELECT token FROM FINAL TABLE (MERGE INTO mortise_fence f USING (SELECT CAST(? AS"
            + " VARCHAR(1536)) AS r, CAST(? AS BIGINT) AS t) q ON f.resource = q.r"
            + " WHEN MATCHED AND q.t >= f.token THEN UPDATE SET token = q.t"
            + " WHEN NOT MATCHED THEN INSERT (resource, token) VALUES (q.r, q.t))";

    /** In resource; out the largest token that it has seen. */
    static final String H2_NEWEST = "SELECT token FROM mortise_fence WHERE resource = ?";

    private FenceStatements() {}
}
