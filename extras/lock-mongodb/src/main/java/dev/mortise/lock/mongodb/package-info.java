/** Locks in MongoDB. Internal API serves only to combine calls and to create threads. */
@NullMarked
package dev.mortise.lock.mongodb;

import org.jspecify.annotations.NullMarked;
