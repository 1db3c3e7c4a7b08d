/** Reads and validates the annotation of a locked method. */
@NullMarked
package dev.mortise.lock.spring.internal.method;

import org.jspecify.annotations.NullMarked;
