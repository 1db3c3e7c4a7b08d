/** The health indicator and the endpoint. */
@NullMarked
package dev.mortise.lock.spring.internal.actuator;

import org.jspecify.annotations.NullMarked;
