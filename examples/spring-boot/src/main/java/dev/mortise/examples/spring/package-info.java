/** A Spring Boot application that any number of instances can run on one PostgreSQL database. */
@NullMarked
package dev.mortise.examples.spring;

import org.jspecify.annotations.NullMarked;
