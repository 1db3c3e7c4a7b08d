/** Small programs, one for each common use of a lock. Start several copies of one to see them compete. */
@NullMarked
package dev.mortise.examples;

import org.jspecify.annotations.NullMarked;
