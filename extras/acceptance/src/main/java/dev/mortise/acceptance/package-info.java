/** This module has only tests: those of the integrations that need real servers of every backend. */
@NullMarked
package dev.mortise.acceptance;

import org.jspecify.annotations.NullMarked;
