/** Micrometer meters for a lock client. */
@NullMarked
package dev.mortise.lock.micrometer;

import org.jspecify.annotations.NullMarked;
