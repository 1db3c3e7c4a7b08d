/** PostgreSQL's URLs, server checks, statements and errors. */
@NullMarked
package dev.mortise.lock.jdbc.internal.postgres;

import org.jspecify.annotations.NullMarked;
