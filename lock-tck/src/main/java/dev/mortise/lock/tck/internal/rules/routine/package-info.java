/** Chapter 8: whether users of a {@code LockClient} still get their locks during routine operation. */
@NullMarked
package dev.mortise.lock.tck.internal.rules.routine;

import org.jspecify.annotations.NullMarked;
