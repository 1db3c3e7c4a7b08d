/** Methods that return a {@code Mono}, and {@code suspend} functions. Reactor is optional, and no other package uses it. */
@NullMarked
package dev.mortise.lock.spring.internal.reactive;

import org.jspecify.annotations.NullMarked;
