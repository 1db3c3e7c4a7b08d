/** Connections to Redis: topologies, pools, timeouts, scripts and the pub/sub connection. */
@NullMarked
package dev.mortise.lock.redis.internal.connection;

import org.jspecify.annotations.NullMarked;
