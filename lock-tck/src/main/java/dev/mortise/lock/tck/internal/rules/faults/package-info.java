/** Chapter 6: faults of the store. */
@NullMarked
package dev.mortise.lock.tck.internal.rules.faults;

import org.jspecify.annotations.NullMarked;
