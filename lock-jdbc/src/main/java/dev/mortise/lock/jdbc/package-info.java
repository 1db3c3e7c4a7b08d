/**
 * Locks in PostgreSQL, MariaDB, MySQL, H2 or SQLite, stored as one row per name.
 *
 * <p>To use them, connect with a JDBC URL such as {@code jdbc:postgresql://host/database}, which needs no class of this
 * package. {@link dev.mortise.lock.jdbc.JdbcLocks} uses the application's own DataSource instead, and prunes unused
 * rows. {@link dev.mortise.lock.jdbc.JdbcFence} rejects the transactions of a former holder.
 * {@link dev.mortise.lock.jdbc.JdbcTransactionLock} locks a name for the rest of a transaction.
 */
@NullMarked
package dev.mortise.lock.jdbc;

import org.jspecify.annotations.NullMarked;
