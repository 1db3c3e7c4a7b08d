/** The Redlock algorithm and its membership. It uses no threads and no Redis client, so tests can simulate it. */
@NullMarked
package dev.mortise.lock.redlock.internal.protocol;

import org.jspecify.annotations.NullMarked;
