/** JDBC connections: opening, pooling, borrowing and restoring them. This package contains no lock logic. */
@NullMarked
package dev.mortise.lock.jdbc.internal.connection;

import org.jspecify.annotations.NullMarked;
