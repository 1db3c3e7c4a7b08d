/**
 * Renders the results of a run as text, JSON and HTML. Not public API.
 */
@NullMarked
package dev.mortise.lock.tck.internal.report;

import org.jspecify.annotations.NullMarked;
