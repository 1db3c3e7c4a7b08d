/** The command line, which {@code docs/command-line.md} describes. This package is not an API. */
@NullMarked
package dev.mortise.lock.cli;

import org.jspecify.annotations.NullMarked;
