/** Chapter 7: unknown outcomes and hand-over, beyond the cuts. */
@NullMarked
package dev.mortise.lock.tck.internal.rules.outcomes;

import org.jspecify.annotations.NullMarked;
