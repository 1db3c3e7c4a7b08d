/**
 * Values and their text: durations, the syntax of URIs, ids, and the formats that all stores share. These classes use no
 * other package of Mortise, so {@code spi} may use them. The packages below this one hold the other helpers of our modules,
 * the engine and the recipes.
 *
 * <p><b>Not public API:</b> anything here may change or disappear in any release.
 */
@NullMarked
package dev.mortise.lock.internal;

import org.jspecify.annotations.NullMarked;
