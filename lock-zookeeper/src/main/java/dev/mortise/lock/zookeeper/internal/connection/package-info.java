/** ZooKeeper sessions: connecting, requests, and the proof of how long a session lasts. */
@NullMarked
package dev.mortise.lock.zookeeper.internal.connection;

import org.jspecify.annotations.NullMarked;
