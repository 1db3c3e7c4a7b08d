/** H2's URLs, database checks, statements and errors. */
@NullMarked
package dev.mortise.lock.jdbc.internal.h2;

import org.jspecify.annotations.NullMarked;
