/** The etcd backend, for locks that must never have two holders. Resources should still check the fencing token. */
@NullMarked
package dev.mortise.lock.etcd;

import org.jspecify.annotations.NullMarked;
