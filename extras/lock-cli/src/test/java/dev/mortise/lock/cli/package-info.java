/** Tests that run {@code mortise}, its guardian and commands as real processes. */
package dev.mortise.lock.cli;
