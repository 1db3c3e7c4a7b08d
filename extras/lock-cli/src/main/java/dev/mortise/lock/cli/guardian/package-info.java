/** The user's command as processes, and the guardian that ends them before the lease expires. */
@NullMarked
package dev.mortise.lock.cli.guardian;

import org.jspecify.annotations.NullMarked;
