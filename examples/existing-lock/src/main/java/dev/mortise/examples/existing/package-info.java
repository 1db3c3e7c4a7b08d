/** Adapters through which the TCK tests four Redis locks that are not Mortise backends. */
@NullMarked
package dev.mortise.examples.existing;

import org.jspecify.annotations.NullMarked;
