/** The test of each rule: {@link RuleTest} is the table, and each subpackage has the trials of its chapters. */
@NullMarked
package dev.mortise.lock.tck.internal.rules;

import org.jspecify.annotations.NullMarked;
