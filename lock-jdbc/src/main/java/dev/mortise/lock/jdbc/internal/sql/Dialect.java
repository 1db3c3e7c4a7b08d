package dev.mortise.lock.jdbc.internal.sql;

import dev.mortise.lock.jdbc.internal.connection.SessionFactory;
import dev.mortise.lock.jdbc.internal.connection.SqlErrors;
import dev.mortise.lock.spi.Guarantees;

/** One database: how to connect to it, what it guarantees, its errors and its statements. */
public interface Dialect extends SessionFactory {

    /** The store as people know it, without secrets. */
    String store();

    /** Constant from the first {@link #open} on. */
    Guarantees guarantees();

    SqlErrors errors();

    /** Available from the first {@link #open} on, and constant from then. */
    LockStatements statements();
}
