package dev.mortise.lock.jdbc.internal.sql;

/** A database whose concurrent acquires and releases are combined. */
public interface BatchDialect extends Dialect {

    /** Returns the statements, which are available after the first {@link #open}. */
    BatchStatements batches();
}
