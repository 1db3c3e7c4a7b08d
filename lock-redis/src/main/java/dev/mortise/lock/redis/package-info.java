/**
 * Locks in a single Redis server, Sentinel or Cluster. They are best effort: a restart or failover can give a lock two
 * holders.
 */
@NullMarked
package dev.mortise.lock.redis;

import org.jspecify.annotations.NullMarked;
