/** The etcd backend, for high stakes. A paused holder can outlast its lease, so resources must check the token. */
@NullMarked
package dev.mortise.lock.etcd;

import org.jspecify.annotations.NullMarked;
