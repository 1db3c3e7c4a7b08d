/** Connects the configured stores, and chooses one for each locked method. */
@NullMarked
package dev.mortise.lock.spring.internal.store;

import org.jspecify.annotations.NullMarked;
