/**
 * Tests each rule on a store, with scenarios, dedicated tests or store faults, and collects the results. Not public
 * API.
 */
@NullMarked
package dev.mortise.lock.tck.internal.rules;

import org.jspecify.annotations.NullMarked;
