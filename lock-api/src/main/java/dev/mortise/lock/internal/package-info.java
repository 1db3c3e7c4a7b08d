/** Shared by Mortise's own modules. <b>Not public API:</b> anything here may change or disappear in any release. */
@NullMarked
package dev.mortise.lock.internal;

import org.jspecify.annotations.NullMarked;
