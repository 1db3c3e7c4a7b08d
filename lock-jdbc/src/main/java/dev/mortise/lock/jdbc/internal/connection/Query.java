package dev.mortise.lock.jdbc.internal.connection;

import java.util.List;

/** A statement and its parameters. */
public record Query(String sql, List<?> parameters) {}
