/** {@code mortise run}. */
@NullMarked
package dev.mortise.lock.cli.run;

import org.jspecify.annotations.NullMarked;
