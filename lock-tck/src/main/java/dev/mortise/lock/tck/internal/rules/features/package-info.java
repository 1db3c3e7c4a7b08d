/** Chapter 9: optional features. Rule 9.6 runs with the faults of chapter 6. */
@NullMarked
package dev.mortise.lock.tck.internal.rules.features;

import org.jspecify.annotations.NullMarked;
