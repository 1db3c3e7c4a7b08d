/**
 * A distributed lock: one process at a time works on a resource, and fencing tokens keep an expired holder from doing
 * harm.
 *
 * <p>Start with {@link dev.mortise.lock.LockClient}.
 */
@NullMarked
package dev.mortise.lock;

import org.jspecify.annotations.NullMarked;
