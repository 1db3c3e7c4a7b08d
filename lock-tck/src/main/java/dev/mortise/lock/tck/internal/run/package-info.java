/** Plays scenarios and trials on a store, and collects the results. Not public API. */
@NullMarked
package dev.mortise.lock.tck.internal.run;

import org.jspecify.annotations.NullMarked;
