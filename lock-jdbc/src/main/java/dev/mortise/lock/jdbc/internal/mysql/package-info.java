/** MariaDB's and MySQL's URLs, server checks, statements and errors. */
@NullMarked
package dev.mortise.lock.jdbc.internal.mysql;

import org.jspecify.annotations.NullMarked;
