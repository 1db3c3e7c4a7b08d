/** The ZooKeeper backend, which is suitable for locks with high stakes. */
@NullMarked
package dev.mortise.lock.zookeeper;

import org.jspecify.annotations.NullMarked;
