/**
 * Scenarios: their text form, generation and shrinking, and the player that runs one as SPI calls. Not public API.
 */
@NullMarked
package dev.mortise.lock.tck.internal.scenario;

import org.jspecify.annotations.NullMarked;
