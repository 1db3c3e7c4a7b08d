/**
 * Runs scenarios with clients in separate JVMs, which can be stopped and killed. Not public API.
 */
@NullMarked
package dev.mortise.lock.tck.internal.process;

import org.jspecify.annotations.NullMarked;
