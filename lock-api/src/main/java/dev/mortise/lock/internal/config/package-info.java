/**
 * A client's configuration: its address and options, and the files with passwords and certificates that they name.
 *
 * <p><b>Not public API:</b> anything here may change or disappear in any release.
 */
@NullMarked
package dev.mortise.lock.internal.config;

import org.jspecify.annotations.NullMarked;
