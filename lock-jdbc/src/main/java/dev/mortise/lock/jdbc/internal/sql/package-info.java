/**
 * The lock table's layout, the interfaces that each database implements, and the code that runs their statements.
 * The strategies and the databases depend on this package, and not on each other.
 */
@NullMarked
package dev.mortise.lock.jdbc.internal.sql;

import org.jspecify.annotations.NullMarked;
