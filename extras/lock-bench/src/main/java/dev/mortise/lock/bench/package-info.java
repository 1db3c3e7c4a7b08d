/**
 * Measures Mortise, the floor of bare requests and other lock libraries on the same machine and servers, in one run.
 *
 * <p>{@link dev.mortise.lock.bench.Main} is the command. {@link dev.mortise.lock.bench.Scenario} defines what is
 * measured, and {@link dev.mortise.lock.bench.Peer} lists the implementations.
 */
@NullMarked
package dev.mortise.lock.bench;

import org.jspecify.annotations.NullMarked;
