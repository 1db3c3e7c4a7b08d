/**
 * Calls to a store: the checks before them, their limits, batches and retries, their failures, and reads of holders.
 *
 * <p><b>Not public API:</b> anything here may change or disappear in any release.
 */
@NullMarked
package dev.mortise.lock.internal.call;

import org.jspecify.annotations.NullMarked;
