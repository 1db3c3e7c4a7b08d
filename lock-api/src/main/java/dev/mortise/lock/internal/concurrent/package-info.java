/**
 * Threads and waits: deadlines, interrupts, futures, fair queues and response times. These classes know no store.
 *
 * <p><b>Not public API:</b> anything here may change or disappear in any release.
 */
@NullMarked
package dev.mortise.lock.internal.concurrent;

import org.jspecify.annotations.NullMarked;
