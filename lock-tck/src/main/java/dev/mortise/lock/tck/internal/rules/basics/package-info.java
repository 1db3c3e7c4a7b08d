/** Chapters 0 to 5: what the scenarios cannot test. */
@NullMarked
package dev.mortise.lock.tck.internal.rules.basics;

import org.jspecify.annotations.NullMarked;
