/** The store that the user selected, and the locks in it. */
@NullMarked
package dev.mortise.lock.cli.store;

import org.jspecify.annotations.NullMarked;
