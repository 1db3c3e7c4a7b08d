/** Adapts a {@link dev.mortise.lock.tck.PlainLock} to the TCK, and selects the rules that apply to it. Not public API. */
@NullMarked
package dev.mortise.lock.tck.internal.plain;

import org.jspecify.annotations.NullMarked;
