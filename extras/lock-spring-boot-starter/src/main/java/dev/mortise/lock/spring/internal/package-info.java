/** What the starter's packages share. No {@code internal} package is API. */
@NullMarked
package dev.mortise.lock.spring.internal;

import org.jspecify.annotations.NullMarked;
