/** The parts that the recipes are built from, on top of the engine. Not public API. */
@NullMarked
package dev.mortise.lock.internal.recipe;

import org.jspecify.annotations.NullMarked;
