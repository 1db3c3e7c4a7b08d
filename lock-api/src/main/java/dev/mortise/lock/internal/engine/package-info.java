/**
 * What is the same for every store: deadlines, renewal, loss, local waiting and cleanup. Not public API.
 *
 * <p>Read these four files first, in this order:
 *
 * <ol>
 *   <li>{@code EngineContext} has the one mutex and the clock, which every other class uses.
 *   <li>{@code Waiters} takes a call from {@code acquire} to its result. {@code docs/internals/waiting.md} follows three
 *       calls through it.
 *   <li>{@code HoldTable} renews a granted lease, and reports its loss.
 *   <li>{@code Engine} connects the parts, and implements the release.
 * </ol>
 */
@NullMarked
package dev.mortise.lock.internal.engine;

import org.jspecify.annotations.NullMarked;
