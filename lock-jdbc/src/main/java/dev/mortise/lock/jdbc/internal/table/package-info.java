/** Strategy {@code table}: a lock is a row with an owner and an expiry time. */
@NullMarked
package dev.mortise.lock.jdbc.internal.table;

import org.jspecify.annotations.NullMarked;
