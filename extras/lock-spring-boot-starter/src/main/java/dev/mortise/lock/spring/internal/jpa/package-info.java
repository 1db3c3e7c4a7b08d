/** Keeps a locked method from using what JPA or MyBatis has read before the lock. */
@NullMarked
package dev.mortise.lock.spring.internal.jpa;

import org.jspecify.annotations.NullMarked;
