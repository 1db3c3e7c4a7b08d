/** The arguments, environment, messages and exit of this process. */
@NullMarked
package dev.mortise.lock.cli.console;

import org.jspecify.annotations.NullMarked;
