/** Mortise as a lock registry of Spring Integration. */
@NullMarked
package dev.mortise.lock.spring.integration;

import org.jspecify.annotations.NullMarked;
