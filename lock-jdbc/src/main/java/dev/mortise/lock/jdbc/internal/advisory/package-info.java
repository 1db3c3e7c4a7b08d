/** Strategy {@code advisory}: a lock is a row, and its waiters queue on the server's advisory lock. */
@NullMarked
package dev.mortise.lock.jdbc.internal.advisory;

import org.jspecify.annotations.NullMarked;
