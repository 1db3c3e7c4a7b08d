/** The command line, which {@code docs/command-line.md} describes. None of its packages is an API. */
@NullMarked
package dev.mortise.lock.cli;

import org.jspecify.annotations.NullMarked;
