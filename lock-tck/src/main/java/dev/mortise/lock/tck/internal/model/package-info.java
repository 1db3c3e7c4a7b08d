/**
 * The rules of the specification, recorded histories, and the checker that judges a history. Not public API.
 */
@NullMarked
package dev.mortise.lock.tck.internal.model;

import org.jspecify.annotations.NullMarked;
