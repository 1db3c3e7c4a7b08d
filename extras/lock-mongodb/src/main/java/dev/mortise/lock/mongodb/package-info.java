/** Locks in MongoDB, and the model for authors of backends. Only the class that combines calls uses internal API. */
@NullMarked
package dev.mortise.lock.mongodb;

import org.jspecify.annotations.NullMarked;
