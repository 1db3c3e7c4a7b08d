/** A whole backend of Mortise, on one table of an H2 server. Start reading at {@code SqlBackend}. */
@NullMarked
package org.example.lock;

import org.jspecify.annotations.NullMarked;
