/** Mortise as the store of ShedLock. */
@NullMarked
package dev.mortise.lock.shedlock;

import org.jspecify.annotations.NullMarked;
