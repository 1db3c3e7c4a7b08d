/** Spring Boot configuration of a lock client, and {@link dev.mortise.lock.spring.Locked}. */
@NullMarked
package dev.mortise.lock.spring;

import org.jspecify.annotations.NullMarked;
