/** The subcommands that inspect stores and locks, or repair locks. */
@NullMarked
package dev.mortise.lock.cli.operator;

import org.jspecify.annotations.NullMarked;
