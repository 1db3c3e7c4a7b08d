/** What is the same for every store: deadlines, renewal, loss, local waiting and cleanup. Not public API. */
@NullMarked
package dev.mortise.lock.internal.engine;

import org.jspecify.annotations.NullMarked;
