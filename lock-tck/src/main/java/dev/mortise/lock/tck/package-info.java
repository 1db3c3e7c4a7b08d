/**
 * The technology compatibility kit (TCK).
 *
 * <p>A backend's test class extends {@link dev.mortise.lock.tck.LockTck} and supplies a
 * {@link dev.mortise.lock.tck.Store}. The rules that the TCK tests are in {@code docs/tck/spec.md}.
 */
@NullMarked
package dev.mortise.lock.tck;

import org.jspecify.annotations.NullMarked;
