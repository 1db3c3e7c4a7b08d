/** Locks in MongoDB. The module uses only Mortise's public API, and is the model for authors of backends. */
@NullMarked
package dev.mortise.lock.mongodb;

import org.jspecify.annotations.NullMarked;
