/** Runs a call under its locks, and ties them to its transaction and its result. */
@NullMarked
package dev.mortise.lock.spring.internal.call;

import org.jspecify.annotations.NullMarked;
