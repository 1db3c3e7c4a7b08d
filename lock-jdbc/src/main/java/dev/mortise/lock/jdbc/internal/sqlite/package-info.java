/** SQLite's file checks, statements and errors. */
@NullMarked
package dev.mortise.lock.jdbc.internal.sqlite;

import org.jspecify.annotations.NullMarked;
