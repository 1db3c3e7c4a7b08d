/** {@code mortise tck}. */
@NullMarked
package dev.mortise.lock.cli.tck;

import org.jspecify.annotations.NullMarked;
